/** Tests how the real ssh combines gvfx's arguments with an operator's configuration. `ssh -G` connects to nothing. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Port } from "../../contracts/units";
import { buildSshArguments } from "../../scripts/systems/ssh";

test("an operator's ssh config for interactive logins neither replaces gvfx's remote command nor bypasses the pinned host key", () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-ssh-config-"));
  const config = join(folder, "config");
  writeFileSync(
    config,
    `IgnoreUnknown UseKeychain
Host *
  UseKeychain yes
  RemoteCommand tmux new -A -s main
  RequestTTY yes
  SessionType none
  StdinNull yes
  ForkAfterAuthentication yes
  KnownHostsCommand /bin/cat other-keys
  ProxyJump bastion
`,
  );
  try {
    const target = { name: "node", user: "u", host: "127.0.0.1", port: 22 as Port, hostKey: "ssh-ed25519 AAAA" };
    const settings = execFileSync("ssh", ["-G", "-F", config, ...buildSshArguments(target, "known")], {
      encoding: "utf8",
    });
    expect(settings).not.toMatch(/^(remotecommand|knownhostscommand) /m);
    expect(settings.split("\n")).toEqual(
      expect.arrayContaining([
        "requesttty false",
        "sessiontype default",
        "stdinnull no",
        "forkafterauthentication no",
        "proxyjump bastion",
      ]),
    );
  } finally {
    rmSync(folder, { recursive: true });
  }
});
