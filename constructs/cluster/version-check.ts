/** Refuses a version of Nomad or Consul that a node cannot change to, before the rollout changes any node. */
import { type ITerraformDependable } from "cdktf";
import { Construct } from "constructs";
import { quoteShellWord } from "../../contracts/shell";
import { oldestUpgradableVersion, UPGRADE_RUNBOOK } from "../../contracts/versions";
import { findOpenPlaintextRpcChoice } from "../../environments/safeguards";
import type { Environment } from "../../environments/schema";
import { findUnusableVersions, listInstalledPrograms } from "../../environments/unusable-versions";
import { loadShellScript } from "../shell-script";
import { TerraformData } from "../state/terraform-data";
import { INSTALL_PROGRAMS } from "./apply/install";
import { formatSettings, RUN_AS_ROOT_SCRIPT } from "./apply/script";
import { assertNoTerraformTemplate } from "./bundle";
import { createCheckProvisioners, REMOVE_CHECK_DIRECTORY_ON_EXIT, type NodeCheckProps } from "./ownership-check";
import { NODE_BIN_DIR, ROLLOUT_STATE_DIR } from "./paths";

const VERSION_CHECK_FUNCTION = loadShellScript("constructs/cluster/version-check.sh", { RUNBOOK: UPGRADE_RUNBOOK });

/**
 * Checks every node whenever `versions` changes. It refuses a downgrade, a jump over too many release lines, and a
 * configuration that would cut off the other clients in `nomad.adopt.clients`.
 */
export class VersionCheck extends Construct {
  /** Resources that complete once every node can change to the environment's versions. */
  readonly passed: ITerraformDependable[];

  constructor(scope: Construct, id: string, { env, nodes, sshPrivateKey, dependsOn }: NodeCheckProps) {
    super(scope, id);
    this.passed = nodes.map((node) => {
      const script = renderVersionCheckScript(env, node.name);
      assertNoTerraformTemplate(`the version check of ${node.name}`, script);
      const { nomad, consul } = env.versions;
      return new TerraformData(this, node.name, {
        triggersReplace: {
          nomad: nomad.version,
          consul: consul.version,
          unusable: findUnusableVersions(env)
            .map(({ program }) => program)
            .join(" "),
          ...(findOpenPlaintextRpcChoice(env) && { undecided: "nomadRpcTls" }),
        },
        provisioners: createCheckProvisioners(node, script, sshPrivateKey),
        dependsOn,
      });
    });
  }
}

/** @param root prefix of every path, for tests */
export function renderVersionCheckScript(env: Environment, node: string, root: string = ""): string {
  const unusable = [...findUnusableVersions(env), findOpenPlaintextRpcChoice(env) ?? []]
    .flat()
    .map(({ what, fix }) => `${what}. No node was changed. Fix: ${fix}`);
  return [
    "#!/bin/sh\nset -eu",
    REMOVE_CHECK_DIRECTORY_ON_EXIT,
    ...formatSettings({ node, state: root + ROLLOUT_STATE_DIR, programs: root + NODE_BIN_DIR }),
    RUN_AS_ROOT_SCRIPT,
    ...(unusable.length > 0 ? [`fail ${quoteShellWord(unusable.join(". "))}`] : []),
    INSTALL_PROGRAMS,
    VERSION_CHECK_FUNCTION,
    ...listInstalledPrograms(env, node).map((program) => {
      const { version } = env.versions[program];
      const words = [program, version, oldestUpgradableVersion(program, version), root + env[program].dataDir];
      return `check_version ${words.map(quoteShellWord).join(" ")}`;
    }),
  ].join("\n");
}
