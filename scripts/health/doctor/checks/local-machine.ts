/** Checks of the local machine on which gvfx runs. */
import { statfs } from "node:fs/promises";
import { compareVersions } from "../../../../contracts/versions";
import type { Environment } from "../../../../environments/schema";
import { MIN_TERRAFORM_VERSION } from "../../../deploy/preview/prerequisites";
import { run } from "../../../systems/run";
import { terraformBinary } from "../../../systems/terraform/binary";
import { formatBytes } from "../../../command/format";
import type { DoctorCheck, DoctorCheckSelection } from "../check";
import { failedOutcome, passedOutcome } from "../../../command/outcome";
import { isDisposableEnvironment } from "../../../../environments/sandbox";

export function localMachineChecks(env: Environment, { forDeploy }: DoctorCheckSelection = {}): DoctorCheck[] {
  const deployChecks = [TERRAFORM_CHECK, ...(isDisposableEnvironment(env) ? [] : [SSH_AGENT_CHECK])];
  return [...(forDeploy ? deployChecks : []), ...diskSpaceChecks(env)];
}

const SSH_AGENT_CHECK: DoctorCheck = {
  id: "here.ssh-agent",
  target: "this machine",
  title: "SSH agent",
  needs: [],
  run: ({ programOptions: { signal, variables } }) =>
    run("ssh-add", ["-l"], { env: variables, signal }).then(
      () => passedOutcome("it offers a key"),
      () =>
        failedOutcome(
          "no SSH agent offers a key, and Terraform reads no key file, unlike ssh",
          'Add the key for the nodes: ssh-add. If no agent runs, first: eval "$(ssh-agent)"',
        ),
    ),
};

const TERRAFORM_CHECK: DoctorCheck = {
  id: "here.terraform",
  target: "this machine",
  title: "Terraform or OpenTofu",
  needs: [],
  async run({ programOptions: { signal, variables } }) {
    const binary = terraformBinary(variables);
    const fix = `Install Terraform ${MIN_TERRAFORM_VERSION} or later; or OpenTofu, and export TERRAFORM_BINARY_NAME=tofu`;
    const env = { ...variables, CHECKPOINT_DISABLE: "1" };
    const result = await run(binary, ["version", "-json"], { env, signal }).catch(() => undefined);
    const version = /"terraform_version":\s*"([^"]+)"/.exec(result?.output ?? "")?.[1];
    if (version === undefined) return failedOutcome(`${binary} is not installed, or does not report its version`, fix);
    return compareVersions(version, MIN_TERRAFORM_VERSION) < 0
      ? failedOutcome(`${binary} ${version} is older than ${MIN_TERRAFORM_VERSION}`, fix)
      : passedOutcome(`${binary} ${version}`);
  },
};

/**
 * Checks that this machine has disk space for the exports of the data migration from the legacy host, so that a
 * shortage is found before the first deploy.
 */
function diskSpaceChecks({ dataMove, legacy }: Pick<Environment, "dataMove" | "legacy">): DoctorCheck[] {
  if (legacy.retired) return [];
  return [
    {
      id: "here.room",
      target: "this machine",
      title: "disk space for the data move",
      needs: [],
      async run() {
        const { bavail, bsize } = await statfs(".");
        const free = `${formatBytes(bavail * bsize)} are free`;
        return bavail * bsize >= dataMove.room.bytes
          ? passedOutcome(free)
          : failedOutcome(
              `${free}, and ${dataMove.room.toString()} are needed (dataMove.room)`,
              "Free up space, or use a machine that has enough; lower dataMove.room when the data is known to be smaller",
            );
      },
    },
  ];
}
