/**
 * Rotates Nomad's management token by bootstrapping its ACLs again, which Nomad allows while the file
 * `acl-bootstrap-reset` exists on its leader. The new token is deployed first, because Terraform needs it to plan the
 * other resources.
 */
import { ProblemError } from "../../../contracts/problem";
import type { Rotation } from "../../../contracts/rotation";
import type { ProcedureStepSequence } from "../../procedure/step";
import type { TerraformDeployOperations } from "../../systems/terraform/terraform";
import { requireNoUndeployedChanges, synthesizeRotationStep, type KeyRotationStateFile } from "./shared-keys";

/** The cluster operations needed to install a new Nomad management token. */
export interface AclBootstrapClient {
  /** Returns whether Nomad accepts the token as a management token. */
  isManagementToken(token: string): Promise<boolean>;
  /** Returns the ACL bootstrap reset index, which `nomad acl bootstrap` reports in its error. */
  resetIndex(): Promise<number>;
  /**
   * Writes Nomad's `acl-bootstrap-reset` file, which allows a new ACL bootstrap until `close` removes the file.
   * @param token a management token, used to move Nomad's leadership to a node that is accessible over SSH
   */
  open(index: number, token: string): Promise<void>;
  close(): Promise<void>;
  /** Deletes every bootstrap management token except the given one. Returns the number deleted. */
  deleteOtherTokens(token: string): Promise<number>;
}

interface ManagementTokenOptions {
  readonly deployer: TerraformDeployOperations;
  readonly file: KeyRotationStateFile;
  readonly bootstrapClient: AclBootstrapClient;
  readonly say: (line: string) => void;
}

const TOKEN_OUTPUT_NAME = "management-token";

/** Returns the steps that rotate Nomad's management token. @throws Error if foundation is not deployed */
export async function planManagementTokenRotation({
  deployer,
  file,
  bootstrapClient,
  say,
}: ManagementTokenOptions): Promise<ProcedureStepSequence> {
  await deployer.synthesize();
  const before = (await deployer.outputs("foundation"))[TOKEN_OUTPUT_NAME];
  if (before === undefined)
    throw new Error(
      `foundation has no management token, so nothing was done. Deploy it first: ${deployer.gvfx} deploy foundation`,
    );

  return [
    { title: "write the next generation", uninterruptible: true, run: writeGeneration },
    { title: "bootstrap the ACLs with the new token", run: bootstrap },
    { title: "deploy, and revoke the old token", run: revokeOld },
  ];

  async function writeGeneration(): Promise<void> {
    if (await wasInterrupted(deployer)) return resume();
    await requireNoUndeployedChanges(deployer, "foundation");
    const rotation: Rotation = file.read();
    await synthesizeRotationStep(deployer, file, () =>
      file.write({ ...rotation, managementToken: rotation.managementToken + 1 }),
    );
  }

  function resume(): void {
    // No plan can be reviewed instead: Nomad may not accept the configuration's token yet.
    if (![undefined, deployer.configurationDigest("foundation")].includes(file.checked.read()))
      throw new ProblemError(
        "rotation-unchecked",
        {},
        `foundation's configuration has changed since the rotation was interrupted. ` +
          `Resuming would deploy that edit without review, so nothing was done.\n` +
          `Fix: revert the edit, and repeat this command. To deploy it with the rotation, first delete ${file.checked.path}`,
      );
    say(`resuming the interrupted rotation with management token generation ${file.read().managementToken}`);
  }

  async function bootstrap(): Promise<void> {
    if (!(await bootstrapClient.isManagementToken(before))) return;
    // Remove any `acl-bootstrap-reset` file left by a killed run. While it exists, the request that reads the reset
    // index would bootstrap Nomad's ACLs instead.
    await bootstrapClient.close();
    await bootstrapClient.open(await bootstrapClient.resetIndex(), before);
    try {
      // Apply only the management token's secret and the ACL bootstrap resource. A full plan would query Nomad without
      // a token, because the new secret's value is unknown until the apply.
      await deployer.apply("foundation", {
        targets: [...currentSecretAddresses(deployer), ...deployer.addresses("foundation", /\/acl\/bootstrap$/)],
      });
    } finally {
      await bootstrapClient.close();
    }
    say("Nomad accepts the new management token");
  }

  async function revokeOld(): Promise<void> {
    await deployer.apply("foundation");
    const after = (await deployer.outputs("foundation"))[TOKEN_OUTPUT_NAME];
    const removed = await bootstrapClient.deleteOtherTokens(after);
    if (after !== before && (await bootstrapClient.isManagementToken(before)))
      throw new Error(
        "the new management token works, but so does the old one, which the platform did not create: delete it manually (nomad acl token list; nomad acl token delete ACCESSOR)",
      );
    say(
      `${removed} old management token${removed === 1 ? "" : "s"} removed; ` +
        `the new one is the NOMAD_TOKEN for deploying cutover ` +
        `(with HCP Terraform, export it as HCP_CUTOVER_NOMAD_TOKEN, and rerun gvfx hcp init): ` +
        `${deployer.commandIn("foundation")} output -raw ${TOKEN_OUTPUT_NAME}`,
    );
  }
}

function currentSecretAddresses(deployer: TerraformDeployOperations): readonly string[] {
  return deployer.addresses("foundation", /\/acl\/secret(-\d+)?$/);
}

/**
 * Returns whether an earlier rotation recorded a new version of the management token, but was interrupted before it
 * finished deploying that token.
 */
async function wasInterrupted(deployer: TerraformDeployOperations): Promise<boolean> {
  const deployed = (await deployer.deployed("foundation")).filter((address) =>
    /^random_bytes\.acl_secret/.test(address),
  );
  return deployed.length !== 1 || !currentSecretAddresses(deployer).includes(deployed[0]);
}
