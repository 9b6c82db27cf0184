/** `gvfx alerts test`. Nomad and SSH are doubles; the lifecycle test has the real ones. */
import { Command } from "commander";
import { alertsCommand } from "../../../scripts/health/alerts/command";
import { parsed } from "../../command/support/parsed";
import { expectTranscript } from "../../command/support/transcript";
import { environment } from "../../jobs/support/example-environment";

const GUARDIAN = {
  id: "a",
  jobId: "gvfx-guardian",
  node: "server-2",
  status: "running",
  tasks: [{ name: "guardian", state: "running" }],
};
const reply = (result: object) =>
  JSON.stringify({ alertError: null, heartbeatError: null, hasHeartbeat: true, ...result });

afterEach(() => void (process.exitCode = undefined));

test.each([
  ["both accepted", reply({}), 0, "heartbeat was accepted"],
  ["no heartbeat configured", reply({ hasHeartbeat: false }), 0, "deadManUrl is not set"],
  ["alert rejected", reply({ alertError: "the destination answered 404" }), 1, "404"],
  ["heartbeat withheld", reply({ heartbeatError: "withheld: consul cannot be read" }), 1, "consul"],
  ["no guardian", undefined, 1, "deploy cutover"],
  ["a reply without a result", "not found", 2, "logs guardian"],
])("alerts test prints the expected message and exit status: %s", async (scene, output, status, text) => {
  const lines: string[] = [];
  const write = (line: string) => void lines.push(line);
  const command = alertsCommand(() => environment, {
    write,
    nomad: () => ({ allocations: async () => (output ? [GUARDIAN as never] : []) }),
    script: async () => [output!],
  });
  await parsed(new Command().addCommand(command), ["alerts", "test"], write);
  expectTranscript(
    "alerts test",
    [],
    { written: lines.join("\n"), status: process.exitCode },
    [],
    scene === "both accepted" ? "" : scene,
  );
  expect([process.exitCode, lines.join("\n")]).toEqual([status, expect.stringContaining(text)]);
});
