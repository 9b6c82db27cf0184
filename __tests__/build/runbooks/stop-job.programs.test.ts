/** The runbooks' command that stops a job, against a real Nomad and with the operator's token. */
import { execFile } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { nomadPolicyText, operatorRules } from "../../../constructs/access/nomad-rules";
import { commandsIn, flattenListItems } from "../../e2e/support/runbook-text";
import { NomadAgent, waitFor } from "../../jobs/support/nomad-agent";
import { missingProgram } from "../../keys/secrets/support/dev-servers";
import { describeUnless } from "../../systems/terraform/support/terraform";

describeUnless(missingProgram("nomad"), "the runbooks' command that stops a job", () => {
  const agent = new NomadAgent("gvfx");
  beforeAll(() => agent.start());
  afterAll(() => agent.stop());

  test("returns only after a task that is slow to stop has exited", async () => {
    const folder = mkdtempSync(join(tmpdir(), "stop-job-"));
    const script = `cd ${folder}; trap 'sleep 3; touch exited; exit' INT TERM; touch started; while sleep 0.1; do :; done`;
    const Config = { command: "/bin/sh", args: ["-c", script] };
    const Tasks = [{ Name: "main", Driver: "raw_exec", KillTimeout: 20e9, Config }];
    await agent.call("POST", "jobs", { Job: { ID: "gvfx-metrics", TaskGroups: [{ Name: "main", Tasks }] } });
    await waitFor("the task", () => existsSync(join(folder, "started")));
    await agent.call("POST", "acl/policy/operator", {
      Name: "operator",
      Rules: nomadPolicyText(operatorRules("gvfx")),
    });
    const { SecretID } = await agent.call<{ SecretID: string }>("POST", "acl/token", {
      Type: "client",
      Policies: ["operator"],
    });
    const env = { PATH: process.env.PATH, NOMAD_ADDR: agent.address, NOMAD_NAMESPACE: "gvfx", NOMAD_TOKEN: SecretID };
    const [command, sameCommand] = ["node-loss", "total-loss"].map((name) =>
      commandsIn(flattenListItems(readFileSync(`docs/runbooks/${name}.md`, "utf8"))).find((text) =>
        text.includes("job allocs"),
      ),
    );
    expect(sameCommand).toBe(command);
    await promisify(execFile)("sh", ["-c", command!], { env });
    expect(existsSync(join(folder, "exited"))).toBe(true);
  });
});
