/** Refuses machines that belong to another cluster or environment, before the foundation stack changes anything. */
import {
  dependable,
  Fn,
  TerraformResource,
  TerraformStack,
  type ITerraformDependable,
  type RemoteExecProvisioner,
} from "cdktf";
import { Construct } from "constructs";
import type { Environment } from "../../environments/schema";
import { TerraformData } from "../state/terraform-data";
import { adoptionSettings, ADOPTION_CHECK_FUNCTION, ADOPTION_SURVEY_SCRIPT } from "./adopt/survey";
import { buildOwnerSettings, OWNER_FUNCTIONS } from "./apply/owner";
import { FOREIGN_AGENT_CHECK_SCRIPT, buildForeignAgentCheckSettings } from "./apply/ownership";
import { RUN_AS_ROOT_SCRIPT, formatSettings } from "./apply/script";
import { assertNoTerraformTemplate } from "./bundle";
import type { ClusterNode } from "./node";
import { sshConnection } from "./ssh";

/** Temporary directory in the SSH user's home. The check script removes it. */
const CHECK_DIRECTORY = ".gvfx-check";
export const REMOVE_CHECK_DIRECTORY_ON_EXIT = `trap 'rm -rf ${CHECK_DIRECTORY} ${CHECK_DIRECTORY}-*.sh' EXIT`;

/** Matches the resource types that exist only in the Terraform state: keys, certificates and random values. */
const STATE_ONLY_TYPE = /^(tls|random)_/;

export interface NodeCheckProps {
  readonly env: Environment;
  /** Machines that exist before the deploy. */
  readonly nodes: readonly ClusterNode[];
  /** Private SSH key for all nodes. @default the operator's SSH agent */
  readonly sshPrivateKey?: string;
  /** Resources that must exist before SSH to the nodes works. @default none */
  readonly dependsOn?: ITerraformDependable[];
}

export interface OwnershipCheckProps extends Omit<NodeCheckProps, "dependsOn"> {
  /** PEM of the CAs in this Terraform state. With the environment's name, they identify a node's owner. */
  readonly caCertPem: string;
  /** The resources of the tailnet policy, which grants SSH access to the nodes. @default none */
  readonly policy?: readonly TerraformResource[];
  /** Whether this environment has been deployed, so that the policy is already its own. @default false */
  readonly deployed?: boolean;
}

/**
 * Checks, once per machine, that it belongs to no other environment, and has no Nomad or Consul installation of another
 * cluster. The apply script repeats the check on every later rollout.
 *
 * Declare it last: every resource that the stack has by then waits for it, unless it exists only in the state.
 */
export class OwnershipCheck extends Construct {
  /** Resources that complete once every node is known to be unused, managed by this environment, or safe to adopt. */
  readonly passed: ITerraformDependable[];

  constructor(
    scope: Construct,
    id: string,
    { env, nodes, sshPrivateKey, caCertPem, policy = [], deployed }: OwnershipCheckProps,
  ) {
    super(scope, id);
    const changes = TerraformStack.of(this)
      .node.findAll()
      .filter((child) => TerraformResource.isTerraformResource(child))
      .filter((resource) => !STATE_ONLY_TYPE.test(resource.terraformResourceType) && !policy.includes(resource));
    const check = (checkId: string, node: ClusterNode, triggers: object = {}, runs = true): TerraformData => {
      const script = renderOwnershipCheckScript(env, node.name, caCertPem);
      assertNoTerraformTemplate(`the ownership check of ${node.name}`, script);
      return new TerraformData(this, checkId, {
        triggersReplace: { environment: env.name, ...triggers },
        provisioners: runs ? createCheckProvisioners(node, script, sshPrivateKey) : undefined,
      });
    };

    const checks = nodes.map((node) =>
      check(node.name, node, { address: node.address, hostKey: Fn.sha256(node.ssh.hostKey) }),
    );
    addDependencies(changes, checks);
    this.passed = checks;

    // A replacement machine at a new address is unreachable until the policy names it, so its check follows the policy.
    // Only in a first deploy does the policy wait for checks of its own. Later they stay, without a script, so that no
    // plan removes them, and a state from before these checks can still reach new machines.
    if (policy.length === 0) return;
    addDependencies(checks, policy);
    addDependencies(
      policy,
      nodes.map((node, index) => check(`before-policy-${index + 1}`, node, {}, !deployed)),
    );
  }
}

function addDependencies(resources: readonly TerraformResource[], on: readonly TerraformResource[]): void {
  for (const resource of resources) resource.dependsOn = [...(resource.dependsOn ?? []), ...on.map(dependable)];
}

/** Returns the provisioners that run a read-only script on a node. It must include REMOVE_CHECK_DIRECTORY_ON_EXIT. */
export function createCheckProvisioners(
  node: ClusterNode,
  script: string,
  privateKey?: string,
): RemoteExecProvisioner[] {
  return [
    {
      type: "remote-exec",
      inline: [`#!/bin/sh\numask 077; mkdir -p ${CHECK_DIRECTORY}/run`],
      connection: sshConnection(node, { privateKey, scriptPath: `./${CHECK_DIRECTORY}-%RAND%.sh` }),
    },
    {
      type: "remote-exec",
      inline: [script],
      // After running a script, Terraform overwrites it with an empty file, which would stay on the node. The
      // script prevents that by deleting its own directory and that directory's parent.
      connection: sshConnection(node, { privateKey, scriptPath: `./${CHECK_DIRECTORY}/run/%RAND%.sh` }),
    },
  ];
}

/** @param root prefix of every path, for tests */
export function renderOwnershipCheckScript(
  env: Environment,
  name: string,
  caCertPem: string,
  root: string = "",
): string {
  return [
    "#!/bin/sh\nset -eu",
    REMOVE_CHECK_DIRECTORY_ON_EXIT,
    ...formatSettings({
      node: name,
      ...buildOwnerSettings(env, root),
      ...buildForeignAgentCheckSettings(env, root, name),
      ...adoptionSettings(env, name, root),
    }),
    RUN_AS_ROOT_SCRIPT,
    OWNER_FUNCTIONS,
    // Terraform inserts the PEM, which contains no quote.
    `refuse_other_owner '${caCertPem}'`,
    FOREIGN_AGENT_CHECK_SCRIPT,
    ...(env.nomad.adopt
      ? [ADOPTION_SURVEY_SCRIPT, ADOPTION_CHECK_FUNCTION, '[ -z "$former" ] || refuse_unadoptable']
      : []),
  ].join("\n");
}
