/** Loses the data node, and recovers by docs/runbooks/data-node-lost.md. */
import { mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { kvPaths } from "../../../contracts/kv";
import { request } from "../../../scripts/systems/http";
import { awaitStream } from "./backups";
import { requestApp, requestConsul, environment, eventually, gvfxLab, LAB, namespace, onLegacy } from "./lab-fixture";
import { requestApi } from "./order-attempts";
import { Operator } from "./runbook";
import { GUIDE_PARTS } from "./runbook-parts";
import { replaceMachines } from "./runbook-replace";
import { commandsIn, GVFX } from "./runbook-text";

/** The lab's environment with the edits that the page asks for. */
const MOVED = "lab-without-server-1";
const MOVED_CONVEX = "http://127.0.0.1:23310";

export interface DataNodeLoss {
  /** Runs between the kill and the first step of the runbook. */
  readonly afterKill?: (killedAt: Date) => Promise<void>;
  /** Runs when the API serves the restored data, and trading is still halted. */
  readonly beforeResume?: () => Promise<void>;
}

/**
 * Kills the data node, and recovers by the runbook. server-1 stays down.
 * @returns GVFX_ENV and Convex's address from then on
 */
export async function loseDataNodeAndRecover({ afterKill, beforeResume }: DataNodeLoss = {}): Promise<{
  environment: string;
  convexUrl: string;
  /** From the runbook's first action until the API serves the restored data. */
  recoverySeconds: number;
}> {
  // As after a cutover: the gateway must lead to the platform's API, not to legacy's.
  await requestConsul(`/v1/kv/${kvPaths(namespace).traffic}`, { method: "PUT", body: "nomad" });
  // A row that only the stream holds.
  const marker = Date.now();
  await eventually(60, async () => {
    await requestApi("/agent/config", "PUT", { daily_loss_limit: marker });
    expect(await requestApp("SELECT daily_loss_limit::bigint FROM agent_configurations")).toContain(String(marker));
  });
  await awaitStream();
  await gvfxLab("break", "kill", "server-1");
  await afterKill?.(new Date());
  await awaitNodeMarkedLost();

  let operator = await restoreOperator(LAB);
  const page = operator.read("data-node-lost");
  const scratch = mkdtempSync(join(tmpdir(), "gvfx-runbook-"));
  const values = { FILE: join(scratch, "export.zip") };
  const outputs = new Map<string, string>();
  let began = Date.now();
  let recoverySeconds = Infinity;
  /** Runs the test's own checks, which do not count towards the recovery time. */
  const untimed = async (work: () => Promise<unknown>) => {
    const start = Date.now();
    await work();
    began += Date.now() - start;
  };
  try {
    for (const step of page.steps) {
      for (const command of commandsIn(step)) outputs.set(command, await operator.run(command, { values }));
      if (step === page.edit) operator = await restoreOperator(MOVED);
      // Out of order, both are refused at once, and the next step still works.
      if (step === page.restore)
        await untimed(async () => {
          expect(await operator.run(`${GVFX} data restore --start`, { accept: [1] })).toContain("deploy data-plane");
          expect(await operator.run(`${GVFX} deploy app --alone`, { accept: [1] })).toContain("a restore in place");
        });
      if (step === page.deployData) {
        expect((await request(`${MOVED_CONVEX}/version`)).status).toBe(200);
        await untimed(async () => outputs.set("fingerprint", await operator.run(`${GVFX} data fingerprint`)));
      }
      if (step === page.resume) {
        recoverySeconds = ((await resumeTrading(operator, marker, beforeResume)) - began) / 1_000;
        process.stderr.write(`  data node lost: the API served after ${recoverySeconds.toFixed(0)} s of the runbook\n`);
      }
      if (step === page.editLegacy) {
        const { convexUrl, envFiles } = environment.dataMove;
        await onLegacy(`sed -i 's|${convexUrl}|${operator.env.dataMove.convexUrl}|' ${envFiles.join(" ")}`);
      }
    }
    expect(statSync(values.FILE).size).toBeGreaterThan(0);
  } finally {
    rmSync(scratch, { recursive: true });
  }

  const [restored, live] = ["--in-place", "fingerprint"].map((word) =>
    tableHashes([...outputs].find(([command]) => command.includes(word))![1]),
  );
  expect(restored).toContainEqual(expect.stringMatching(/^ingestion_runs [1-9]/));
  expect(live).toEqual(expect.arrayContaining(omitBackendBookkeeping(restored)));
  expect(await claimKinds()).not.toContain("restore");
  expect(await operator.awaitChecks(page.verify, 90)).toContain("server-2");
  expect((await request("http://127.0.0.1:29090/-/healthy")).status).toBe(200);
  // Infinite if the runbook lost its step that resumes trading.
  expect(recoverySeconds).toBeLessThan(Infinity);
  return { environment: MOVED, convexUrl: MOVED_CONVEX, recoverySeconds };
}

/** Replaces server-1 with a blank machine, which then takes the backups. The data stays on server-2. */
export async function replaceDataNode(): Promise<{ environment: string }> {
  const operator = new Operator(MOVED);
  await replaceMachines(operator, ["server-1"]);
  await awaitStream();
  await operator.awaitChecks([`${GVFX} data backups --from server-1`], 180);
  return { environment: MOVED };
}

export async function restoreOperator(selector: string): Promise<Operator> {
  const operator = new Operator(selector);
  await operator.logIn(GUIDE_PARTS.restore(operator.env).login);
  return operator;
}

async function claimKinds(): Promise<string[]> {
  const { status, text } = await requestConsul(`/v1/kv/${kvPaths(namespace).claims}?raw`);
  return status === 404 ? [] : (JSON.parse(text) as { kind: string }[]).map(({ kind }) => kind);
}

/** Waits until the runbook's Check shows the node as lost. Nomad needs longest to notice the loss of its own leader. */
async function awaitNodeMarkedLost(): Promise<void> {
  const operator = await restoreOperator(MOVED);
  const { check } = operator.read("data-node-lost");
  await eventually(90, async () => expect(await operator.runAll(check)).toMatch(/server-1 .* (down|disconnected)/));
}

/** @returns when the API first answered with restored data */
async function resumeTrading(operator: Operator, marker: number, beforeResume?: () => Promise<void>): Promise<number> {
  let servedAt = Infinity;
  const { steps, reconcile } = operator.read("resume-trading");
  for (const step of steps) {
    await operator.runAll(commandsIn(step));
    if (step === reconcile) {
      await eventually(60, async () => expect((await requestApi("/agent/config")).body.daily_loss_limit).toBe(marker));
      servedAt = Date.now();
      expect(await operator.run(`${GVFX} trading status`, { accept: [0, 4] })).toMatch(/platform kill switch +on$/m);
      await beforeResume?.();
    }
  }
  return servedAt;
}

/** Omits the real backend's system tables, some of which it writes as soon as it starts. Keeps that of the files. */
function omitBackendBookkeeping(hashes: readonly string[]): readonly string[] {
  const isFileTable = (line: string) => line.startsWith("_file_storage ");
  return hashes.some(isFileTable) ? hashes.filter((line) => !line.startsWith("_") || isFileTable(line)) : hashes;
}

/** "name rows hash" of each table in a command's output. */
export function tableHashes(output: string): string[] {
  return [...output.matchAll(/^ *(\S+) +(\d+) +([0-9a-f]{8,})$/gm)].map((match) => match.slice(1).join(" "));
}
