/** The suggested command that copies the gossip key passes through three shells. */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { formatGossipKeyCopyCommand } from "../../constructs/cluster/apply/consul";

/** Doubles: ssh joins its arguments for the shell of a machine, which is a folder here, and sudo only runs them. */
const DOUBLES = 'ssh() (cd "$1"; shift; eval "$*"); sudo() { "$@"; }';

test("an ordinary path is not quoted", () => {
  expect(formatGossipKeyCopyCommand("/etc/key")).toBe(
    `ssh OTHER sudo cat /etc/key | ssh THIS 'sudo sh -c "umask 077; cat >/etc/key"'`,
  );
});

test.each(["my key", "it's", '"$HOME"', "a;touch b", "`touch b`"])("the command copies the file %j", (name) => {
  const cwd = mkdtempSync(join(tmpdir(), "gvfx-gossip-"));
  try {
    for (const machine of ["OTHER", "THIS"]) mkdirSync(join(cwd, machine));
    writeFileSync(join(cwd, "OTHER", name), "key");
    execFileSync("sh", ["-c", `${DOUBLES}; ${formatGossipKeyCopyCommand(name)}`], { cwd });
    expect(readdirSync(join(cwd, "THIS"))).toEqual([name]);
    expect(readFileSync(join(cwd, "THIS", name), "utf8")).toBe("key");
  } finally {
    rmSync(cwd, { recursive: true });
  }
});
