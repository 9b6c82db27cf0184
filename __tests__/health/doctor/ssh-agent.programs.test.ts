/** Doctor's check of the SSH agent, with the real ssh-agent. */
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { localMachineChecks } from "../../../scripts/health/doctor/checks/local-machine";
import type { DoctorContext } from "../../../scripts/health/doctor/context";
import { environment } from "../../jobs/support/example-environment";
import { describeUnless } from "../../systems/terraform/support/terraform";

describeUnless(spawnSync("which", ["ssh-agent"]).status ? "ssh-agent not found" : undefined, "the SSH agent", () => {
  test("doctor's check fails if no SSH agent runs or it holds no key, even though a key file exists, and passes once the key is added", async () => {
    const folder = mkdtempSync(join(tmpdir(), "gvfx-agent-"));
    const variables = { PATH: process.env.PATH, SSH_AUTH_SOCK: join(folder, "socket") };
    const check = localMachineChecks(environment, { forDeploy: true }).find(({ id }) => id === "here.ssh-agent")!;
    const judge = async () => (await check.run({ programOptions: { variables } } as unknown as DoctorContext)).verdict;
    execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", join(folder, "key")]);
    expect(await judge()).toBe("fail");

    const agent = spawn("ssh-agent", ["-D", "-a", variables.SSH_AUTH_SOCK]);
    try {
      await once(agent.stdout, "data");
      expect(await judge()).toBe("fail");
      execFileSync("ssh-add", ["-q", join(folder, "key")], { env: variables });
      expect(await judge()).toBe("pass");
    } finally {
      agent.kill();
      rmSync(folder, { recursive: true, force: true });
    }
  });
});
