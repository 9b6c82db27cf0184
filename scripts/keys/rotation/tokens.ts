/** Rotates the ACL tokens that the stacks create, by replacing their Terraform resources. */
import type { ProcedureStepSequence } from "../../procedure/step";
import type { TerraformDeployOperations, StackId } from "../../systems/terraform/terraform";
import { requireNoUndeployedChanges } from "./shared-keys";

interface TokenHolder {
  readonly stack: StackId;
  /** Matches the CDKTF construct paths of the ACL token resources to replace. */
  readonly paths: RegExp;
  /** Returns instructions for distributing the new token. */
  readonly then: (deployer: TerraformDeployOperations) => string;
}

const distributionAdvice =
  (stack: StackId, output: string, who: string) =>
  (deployer: TerraformDeployOperations): string =>
    `Give it to ${who}: ${deployer.commandIn(stack)} output -raw ${output}`;

const TOKEN_HOLDERS = {
  deployer: {
    stack: "foundation",
    paths: /\/access\/token-deployer$/,
    then: distributionAdvice(
      "foundation",
      "deployer-token",
      "the person who deploys data-plane and app, as NOMAD_TOKEN " +
        "(with HCP Terraform, export it as HCP_DATA_PLANE_NOMAD_TOKEN and HCP_APP_NOMAD_TOKEN, and rerun gvfx hcp init)",
    ),
  },
  operator: {
    stack: "foundation",
    paths: /\/access\/token-operator$/,
    then: distributionAdvice("foundation", "operator-token", "the operators, as NOMAD_TOKEN"),
  },
  reader: {
    stack: "foundation",
    paths: /\/access\/token-reader$/,
    then: distributionAdvice(
      "foundation",
      "reader-token",
      "anyone who needs read-only access or runs plans, as NOMAD_TOKEN",
    ),
  },
  guardian: {
    stack: "foundation",
    paths: /\/access\/token-guardian$/,
    then: distributionAdvice(
      "foundation",
      "guardian-token",
      "a guardian that runs outside the cluster; the job uses its workload identity",
    ),
  },
  "consul-agents": {
    stack: "foundation",
    paths: /\/consul-agents\/.+-token$/,
    then: () => "Every node already has its new tokens",
  },
  "cutover-operator": {
    stack: "cutover",
    paths: /\/operator\/.*token$/,
    then: (deployer) =>
      `Give them to the person who runs a cutover, ` +
      `as NOMAD_TOKEN and CONSUL_HTTP_TOKEN: ${deployer.commandIn("cutover")} output -raw operator-nomad-token, ` +
      `and operator-consul-token`,
  },
  "legacy-lease": {
    stack: "cutover",
    paths: /\/legacy-lease\/.*token$/,
    then: distributionAdvice(
      "cutover",
      "legacy-lease-token",
      "the legacy worker, in its settings (docs/guides/legacy.md)",
    ),
  },
} as const satisfies Readonly<Record<string, TokenHolder>>;

export type AclTokenHolderName = keyof typeof TOKEN_HOLDERS;
export const ACL_TOKEN_HOLDER_NAMES = Object.keys(TOKEN_HOLDERS) as readonly AclTokenHolderName[];

interface TokenRotationOptions {
  readonly deployer: TerraformDeployOperations;
  readonly say: (line: string) => void;
  /**
   * Returns whether the legacy worker holds the worker lease. If so, it depends on a Consul token that the rotation
   * would revoke.
   */
  readonly legacyHolds: () => Promise<boolean>;
  /**
   * Called with the new Consul token for cutover operations. The running command needs it if it took its Consul lock
   * with the old token, which the rotation revokes.
   */
  readonly onOperatorToken: (token: string) => void;
}

/**
 * Returns the steps that replace the ACL tokens listed in `names`, with one deploy per stack.
 * @throws Error if a stack has undeployed changes
 */
export async function planTokenRotation(
  names: readonly AclTokenHolderName[],
  { deployer, say, legacyHolds, onOperatorToken }: TokenRotationOptions,
): Promise<ProcedureStepSequence> {
  if (names.includes("legacy-lease") && (await legacyHolds()))
    throw new Error(
      "the legacy worker holds the worker lease with the legacy-lease token, and would stop within the lease's TTL, so nothing was done. " +
        "Hand the worker over to Nomad first (gvfx lease give nomad), or stop it while it is idle",
    );
  await deployer.synthesize();
  const holders = names.map((name) => ({
    name,
    ...(TOKEN_HOLDERS[name] as TokenHolder),
    addresses: deployer.addresses(TOKEN_HOLDERS[name].stack, TOKEN_HOLDERS[name].paths),
  }));
  const none = holders.filter(({ addresses }) => addresses.length === 0);
  if (none.length > 0)
    throw new Error(
      `no token for ${none.map(({ name }) => name).join(", ")} exists in this environment, ` +
        `so nothing was done${none.some(({ name }) => name === "legacy-lease") ? ": legacy is retired" : ""}`,
    );
  const stacks = [...new Set(holders.map(({ stack }) => stack))];
  for (const stack of stacks) await requireNoUndeployedChanges(deployer, stack);
  return stacks.map((stack) => ({
    title: `replace the tokens of ${stack}`,
    async run() {
      const own = holders.filter((holder) => holder.stack === stack);
      await deployer.apply(stack, { replace: own.flatMap(({ addresses }) => addresses) });
      if (own.some(({ name }) => name === "cutover-operator"))
        onOperatorToken((await deployer.outputs(stack))["operator-consul-token"]);
      for (const { name, addresses, then } of own)
        say(
          `${name}: ${addresses.length === 1 ? "new token created; the old one is" : `${addresses.length} new tokens created; the old ones are`} revoked. ${then(deployer)}`,
        );
    },
  }));
}
