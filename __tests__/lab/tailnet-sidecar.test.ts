/** Runs the sidecar's script in a real shell. containerboot is a double, which logs each start and each SIGTERM. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { sidecarJoinScript } from "../../lab/constructs/membership";
import { waitUntil } from "../support/wait";

/** Starts the script with a containerboot that fails `failures` times, and then keeps running. */
function startSidecar(failures: number) {
  const cwd = mkdtempSync(join(tmpdir(), "gvfx-sidecar-"));
  writeFileSync(join(cwd, "key"), "auth key");
  writeFileSync(join(cwd, "log"), "");
  writeFileSync(
    join(cwd, "containerboot"),
    `#!/bin/sh
[ "$(wc -l <log)" -ge ${failures} ] || { echo refused >>log; exit 1; }
trap 'echo stopped >>log; exit' TERM
echo joined >>log
while :; do sleep 0.1; done`,
    { mode: 0o755 },
  );
  const env = { PATH: `${cwd}:${process.env.PATH}` };
  const shell = spawn("sh", ["-ec", sidecarJoinScript("key")], { cwd, env, stdio: "ignore" });
  const log = () => readFileSync(join(cwd, "log"), "utf8").trim().split("\n");
  const ended = once(shell, "exit").then(([status]) => {
    const events = log();
    rmSync(cwd, { recursive: true });
    return { status: status as number, events };
  });
  return { shell, log, ended };
}

test("a tailnet sidecar joins again after a refused registration without ending, and passes SIGTERM on", async () => {
  const { shell, log, ended } = startSidecar(1);
  await waitUntil(() => log().includes("joined"), "containerboot runs again", { ms: 20_000, everyMs: 50 });
  shell.kill("SIGTERM");
  expect((await ended).events).toEqual(["refused", "joined", "stopped"]);
}, 30_000);

test("a tailnet sidecar ends with an error after five failed starts", async () => {
  expect(await startSidecar(100).ended).toEqual({ status: 1, events: Array(5).fill("refused") });
}, 30_000);
