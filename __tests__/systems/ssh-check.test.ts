/**
 * Tailscale SSH in check mode. The ssh program is a double that, like OpenSSH, prints a banner only from LogLevel INFO
 * on.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { port } from "../../contracts/units";
import { listenForNotices, showNotice } from "../../scripts/command/notices";
import { promptForTailscaleSshApproval, runScript } from "../../scripts/systems/ssh";
import { streamBetweenNodes } from "../../scripts/systems/ssh-stream";

const CHECK_URL = "https://login.tailscale.test/a/1f2e";
const SSH = `#!/bin/sh
case $* in *LogLevel=INFO*) printf '# Tailscale SSH requires an additional check.\\n# To authenticate, visit: ${CHECK_URL}\\n' >&2 ;; esac
until [ -e "$0.approved" ]; do sleep 0.05 >/dev/null 2>&1; done
exec sh -s
`;
const target = { name: "server-1", user: "root", host: "127.0.0.1", port: port(22), hostKey: "ssh-ed25519 AAAA" };
const unapproved = { reason: "approval", message: expect.stringContaining(CHECK_URL) };
let folder: string;
let variables: Record<string, string>;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "gvfx-ssh-double-"));
  writeFileSync(join(folder, "ssh"), SSH, { mode: 0o755 });
  variables = { PATH: `${folder}:${process.env.PATH}` };
});
afterEach(() => rmSync(folder, { recursive: true }));

const approve = () => writeFileSync(join(folder, "ssh.approved"), "");

test("in a terminal, the Tailscale SSH approval URL is shown, and the remote script runs once the login is approved", async () => {
  const checkPrompt = { interactive: true, show: jest.fn(approve) };
  expect(await runScript(target, "echo ran\n", { variables, checkPrompt })).toEqual(["ran"]);
  expect(checkPrompt.show.mock.calls).toEqual([[expect.stringContaining(CHECK_URL)]]);
});

test("the Tailscale SSH approval URL is passed to the live task list, which would otherwise hide standard error", async () => {
  const listener = jest.fn(approve);
  const stopListening = listenForNotices(listener);
  await runScript(target, "", { variables, checkPrompt: { interactive: true, show: showNotice } }).finally(
    stopListening,
  );
  expect(listener.mock.calls).toEqual([[expect.stringContaining(CHECK_URL)]]);
});

test("Tailscale SSH's approval banner is not reported as the cause when the remote script fails", async () => {
  const failed = runScript(target, "exit 3\n", { variables, checkPrompt: { interactive: true, show: approve } });
  await expect(failed).rejects.toMatchObject({ reason: "other", message: "ssh to server-1 exited with status 3" });
});

test("without a terminal, a remote script or a deploy that needs Tailscale SSH approval fails at once with the approval URL", async () => {
  const options = { variables, checkPrompt: { interactive: false, show: approve } };
  await expect(runScript(target, "", options)).rejects.toMatchObject(unapproved);
  await expect(promptForTailscaleSshApproval([target], options)).rejects.toMatchObject(unapproved);
});

test("without a terminal, a stream between nodes that needs Tailscale SSH approval fails with the approval URL", async () => {
  const ends = { from: target, script: "", to: target, command: "cat" };
  const checkPrompt = { interactive: false, show: approve };
  await expect(streamBetweenNodes(ends, { variables, checkPrompt })).rejects.toMatchObject(unapproved);
});

test("a timeout while waiting for Tailscale SSH approval gives an error with the approval URL", async () => {
  const timeout = new AbortController();
  const checkPrompt = { interactive: true, show: () => timeout.abort() };
  await expect(runScript(target, "", { variables, checkPrompt, signal: timeout.signal })).rejects.toMatchObject(
    unapproved,
  );
});

test("the SSH approval check before a deploy ignores other login failures, which Terraform reports later", async () => {
  writeFileSync(join(folder, "ssh"), "#!/bin/sh\nexit 255\n");
  await expect(promptForTailscaleSshApproval([target], { variables })).resolves.toBeUndefined();
});
