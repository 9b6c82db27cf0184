import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { acquireLockFile } from "../../scripts/procedure/lock";
import { readProcessStart } from "../../scripts/procedure/process-identity";
import { buildProgram } from "../support/child-program";

/** Above the largest PID of Linux and macOS. */
const DEAD_PID = 99_999_999;
let folder: string;
let path: string;
beforeEach(() => (path = join((folder = mkdtempSync(join(tmpdir(), "gvfx-lock-"))), "lock")));
afterEach(() => rmSync(folder, { recursive: true }));

const acquire = () => acquireLockFile(path, (pid) => `held by ${pid}`);

function leaveLock(lock: string, holder: string): void {
  mkdirSync(lock);
  writeFileSync(join(lock, holder), "");
}

test("of several processes that meet a stale lock at the same moment, exactly one gets it", async () => {
  const rounds = Array.from({ length: 150 }, (_, round) => round);
  for (const round of rounds)
    if (round % 3 === 0) writeFileSync(`${path}${round}`, `${DEAD_PID}\n`);
    else if (round % 3 === 1) leaveLock(`${path}${round}`, `${DEAD_PID}_start_id`);
  const program = buildProgram(
    folder,
    `import { acquireLockFile } from "./scripts/procedure/lock";
    process.on("message", (start) => {
      const errors = [];
      const won = ${JSON.stringify(rounds)}.filter((round) => {
        while (Date.now() < start + 3 * round);
        try { return acquireLockFile(${JSON.stringify(path)} + round, () => "busy"); }
        catch (error) { if (error.message !== "busy") errors.push(error.message); }
      });
      process.send([...won, ...errors]);
    });
    process.send("ready");`,
  );
  const children = [1, 2, 3].map(() => spawn(process.execPath, [program], { stdio: [0, 1, 2, "ipc"] }));
  const receive = () => Promise.all(children.map(async (child) => (await once(child, "message"))[0] as number[]));
  try {
    await receive();
    const start = Date.now() + 20;
    for (const child of children) child.send(start);
    expect((await receive()).flat().sort((a, b) => a - b)).toEqual(rounds);
    path += "0";
    expect(acquire).toThrow("held by");
  } finally {
    await Promise.all(children.map((child) => child.kill("SIGKILL") && once(child, "exit")));
  }
  expect(acquire).not.toThrow();
}, 60_000);

test("a lock is free after its release, which leaves nothing, and a repeated release does not free the next holder's", () => {
  const first = acquire();
  first();
  expect(readdirSync(folder)).toEqual([]);
  acquire();
  first();
  expect(acquire).toThrow(`held by ${process.pid}`);
  expect(readdirSync(folder)).toEqual(["lock"]);
});

test("a lock whose PID now belongs to another process is replaced, unless its start time is unknown", () => {
  leaveLock(path, `${process.pid}_earlier_id`);
  acquire()();
  leaveLock(path, `${process.pid}__id`);
  expect(acquire).toThrow(`held by ${process.pid}`);
});

test("the start time that ps reports, as on macOS, is read for a running process only", () => {
  expect(readProcessStart(process.pid, "darwin")).toMatch(/^[A-Za-z]{6}\d{11,12}$/);
  expect(readProcessStart(DEAD_PID, "darwin")).toBeUndefined();
});

test("the PID file of 1.3.0 holds while its process runs, but not if it was written before the last boot", () => {
  writeFileSync(path, `${process.pid}\n`);
  expect(acquire).toThrow(`held by ${process.pid}`);
  utimesSync(path, 1, 1);
  expect(acquire).not.toThrow();
});

test("an empty PID file of 1.3.0 holds if its writer then fills it, and is replaced if it stays empty", async () => {
  const writer = spawn("sh", ["-c", ': >"$0"; echo; sleep 0.1; echo "$1" >>"$0"', path, String(process.pid)]);
  await once(writer.stdout, "data");
  expect(acquire).toThrow(`held by ${process.pid}`);
  writeFileSync(path, "");
  utimesSync(path, new Date(), new Date(Date.now() - 5_000));
  expect(acquire).not.toThrow();
});
