/** Doubles of Terraform over foundation and cutover, of Nomad's management tokens, and of the rotation file. */
import { INITIAL_KEY_ROTATION_STATE, type Rotation } from "../../../../contracts/rotation";
import type { AclBootstrapClient } from "../../../../scripts/keys/rotation/management-token";
import type { KeyRotationStateFile } from "../../../../scripts/keys/rotation/shared-keys";
import type { ApplyOptions } from "../../../../scripts/systems/terraform/stack";
import type { TerraformDeployOperations, StackId } from "../../../../scripts/systems/terraform/terraform";

export class FileDouble implements KeyRotationStateFile {
  readonly path = "environments/example.rotation.json";
  rotation: Rotation = INITIAL_KEY_ROTATION_STATE;
  read(): Rotation {
    return this.rotation;
  }
  write(rotation: Rotation): void {
    this.rotation = rotation;
  }
  digest: string | undefined;
  readonly checked = {
    path: ".gvfx/production/rotation-configuration",
    read: (): string | undefined => this.digest,
    write: (digest: string | undefined): void => void (this.digest = digest),
  };
}

/** Double of Nomad's management tokens, and of whether another may be created. */
export class NomadDouble implements AclBootstrapClient {
  readonly tokens = new Set<string>();
  opened = false;
  /** Makes Nomad refuse to create a token. */
  refuses = false;
  readonly said: string[] = [];
  async isManagementToken(token: string): Promise<boolean> {
    return this.tokens.has(token);
  }
  async resetIndex(): Promise<number> {
    return 17;
  }
  async open(index: number, token: string): Promise<void> {
    expect([index, this.tokens.has(token)]).toEqual([17, true]);
    this.opened = true;
    this.said.push("open");
  }
  async close(): Promise<void> {
    this.opened = false;
    this.said.push("close");
  }
  async deleteOtherTokens(token: string): Promise<number> {
    const others = [...this.tokens].filter((other) => other !== token);
    for (const other of others) this.tokens.delete(other);
    return others.length;
  }
}

/** Double of the deployed foundation stack, with its key generations and management secret. */
export class DeployerDouble implements TerraformDeployOperations {
  readonly applies: { readonly stack: StackId; readonly rotation: Rotation; readonly options: ApplyOptions }[] = [];
  deployedRotation: Rotation;
  pending = false;
  /** Number of applies that succeed before one fails, either before any change or after its targets. */
  failAt: number | undefined;
  private synthesized: Rotation;
  /** Secrets in the state, by generation. */
  private secrets = new Set([1]);
  private output = "secret-1";

  constructor(
    private readonly file: FileDouble,
    private readonly nomad: NomadDouble,
  ) {
    this.deployedRotation = file.rotation;
    this.synthesized = file.rotation;
    nomad.tokens.add("secret-1");
  }

  async synthesize(): Promise<void> {
    this.synthesized = this.file.read();
  }
  configurationDigest(): string {
    return JSON.stringify([this.synthesized, this.pending]);
  }
  async hasChanges(): Promise<boolean> {
    return this.pending || JSON.stringify(this.synthesized) !== JSON.stringify(this.deployedRotation);
  }
  /** The changes in foundation's plan. */
  planned: object[] | undefined;
  async plan(): Promise<unknown> {
    return this.planned || (await this.hasChanges()) ? { resource_changes: this.planned } : undefined;
  }
  async apply(stack: StackId, options: ApplyOptions = {}): Promise<void> {
    if (this.failAt === this.applies.length) {
      this.failAt = undefined;
      throw new Error("the deploy failed");
    }
    this.applies.push({ stack, rotation: this.synthesized, options });
    const { managementToken } = this.synthesized;
    if (!this.secrets.has(managementToken)) {
      // Like Nomad, requires the provider's token to be registered before anything else is planned.
      if (!options.targets?.length) throw new Error("403: the provider has no token");
      this.secrets.add(managementToken);
    }
    if (options.targets?.some((address) => address.includes(".acl_"))) {
      // The secret is generated and then submitted to Nomad. The output changes only once Nomad accepts it.
      if (!this.nomad.opened || this.nomad.refuses) throw new Error("Nomad's ACLs were turned on before");
      this.nomad.tokens.add(`secret-${managementToken}`);
      this.output = `secret-${managementToken}`;
      return;
    }
    if (!this.nomad.tokens.has(`secret-${managementToken}`)) throw new Error("403: the provider's token is unknown");
    this.secrets = new Set([managementToken]);
    this.output = `secret-${managementToken}`;
    this.deployedRotation = this.synthesized;
  }
  addresses(stack: StackId, path: RegExp): readonly string[] {
    const { managementToken } = this.synthesized;
    const paths: Readonly<Record<string, readonly (readonly [string, string])[]>> = {
      foundation: [
        ["foundation/pki/ca-key", "tls_private_key.pki_ca-key_1"],
        ["foundation/pki/server-1-key", "tls_private_key.pki_server-1-key_1"],
        ["foundation/pki/witness-key", "tls_private_key.pki_witness-key_1"],
        [
          `foundation/acl/secret${managementToken === 1 ? "" : `-${managementToken}`}`,
          `random_bytes.acl_secret_${managementToken}`,
        ],
        ["foundation/nodes/turn-server-1", "terraform_data.nodes_turn-server-1_1"],
        ["foundation/acl/bootstrap", "terraform_data.acl_bootstrap_1"],
        ["foundation/access/token-deployer", "nomad_acl_token.deployer"],
        ["foundation/consul-agents/server-1-agent-token", "consul_acl_token.one"],
        ["foundation/consul-agents/server-1-agent-policy", "consul_acl_policy.one"],
      ],
      cutover: [
        ["cutover/operator/nomad-token", "nomad_acl_token.operator"],
        ["cutover/operator/consul-token", "consul_acl_token.operator"],
        ["cutover/legacy-lease/token", "consul_acl_token.legacy"],
      ],
    };
    return (paths[stack] ?? []).flatMap(([at, address]) => (path.test(at) ? [address] : []));
  }
  async deployed(): Promise<readonly string[]> {
    return [...this.secrets].map((generation) => `random_bytes.acl_secret_${generation}`);
  }
  async outputs(): Promise<Readonly<Record<string, string>>> {
    return { "management-token": this.output, "nomad-ca": "PEM" };
  }
  readonly gvfx = "npm run gvfx --";
  commandIn(stack: StackId): string {
    return `terraform -chdir=cdktf.out/stacks/${stack}`;
  }
}
