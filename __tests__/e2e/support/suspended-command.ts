/** Suspends a real command as a sleeping laptop does, runs a newer one, and wakes the first. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { kvPaths } from "../../../contracts/kv";
import { requestConsul, GVFX_LAB, namespace, nomadJson } from "./lab-fixture";
import { log } from "./sequence";

export interface SleepingCommand {
  /** The value of GVFX_ENV. */
  readonly selector: string;
  readonly command: string;
  /** The line of its output at which it is suspended. */
  readonly at: RegExp;
  readonly input?: string;
}

/** Stops a process and its descendants. Terraform has a process group of its own. */
function suspend(pid: number): number[] {
  if (!signal(pid, "SIGSTOP")) return [];
  const table = execFileSync("ps", ["-A", "-o", "pid=,ppid="], { encoding: "utf8" });
  const children = [...table.matchAll(/(\d+) +(\d+)/g)].filter(([, , parent]) => Number(parent) === pid);
  return [pid, ...children.flatMap(([, child]) => suspend(Number(child)))];
}

function signal(pid: number, name: NodeJS.Signals): boolean {
  try {
    return process.kill(pid, name);
  } catch {
    return false;
  }
}

/** @returns the woken command's exit status and output */
export async function sleepThrough(
  { selector, command, at, input }: SleepingCommand,
  meanwhile: () => Promise<unknown>,
) {
  log(`$ gvfx ${command} &`);
  const child = spawn(process.execPath, ["scripts/gvfx.mjs", ...command.split(" ")], {
    env: { ...process.env, ...GVFX_LAB, GVFX_ENV: selector },
  });
  child.stdin.end(input);
  const closed = once(child, "close");
  let output = "";
  await new Promise((reached, failed) => {
    void closed.then(() => failed(new Error(`${command} ended before ${at}`)));
    for (const stream of [child.stdout, child.stderr])
      createInterface(stream).on("line", (line) => {
        log(`  & ${line}`);
        output += `${line}\n`;
        if (at.test(line)) reached(line);
      });
  });
  const suspended = suspend(child.pid!);
  await meanwhile().finally(() => (suspended.forEach((pid) => signal(pid, "SIGCONT")), closed));
  return { status: child.exitCode, output };
}

/** The versions of the jobs, and of the Consul keys except the worker's lease. */
async function readVersions() {
  const jobs = await nomadJson<{ ID: string; ParentID: string; JobModifyIndex: number }[]>(
    `/v1/jobs?namespace=${namespace}`,
  );
  const keys: { Key: string; Value: string }[] = JSON.parse((await requestConsul(`/v1/kv/${namespace}/?recurse`)).text);
  return [
    ...jobs.filter(({ ParentID }) => !ParentID).map(({ ID, JobModifyIndex }) => [ID, JobModifyIndex]),
    ...keys.filter(({ Key }) => Key !== kvPaths(namespace).workerLease).map(({ Key, Value }) => [Key, Value]),
  ];
}

/** Asserts that the newer command succeeds, and that the woken one stops without changing a job or a key. */
export async function expectOvertaken(sleeping: SleepingCommand, newer: () => Promise<unknown>): Promise<void> {
  let versions: unknown;
  const { status, output } = await sleepThrough(
    sleeping,
    async () => (await newer(), (versions = await readVersions())),
  );
  expect(await readVersions()).toEqual(versions);
  expect(status).not.toBe(0);
  expect(output).toContain("without cleaning up or rolling back");
}
