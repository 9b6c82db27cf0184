/**
 * Finds the request rate that this machine sustains beside the lab, with CPU left for a deploy. Load tests check what a
 * deploy breaks, and an overloaded machine would distort that.
 */
import { setTimeout as pause } from "node:timers/promises";
import { cpus } from "node:os";
import { Duration } from "../../../contracts/units";
import { startLoadTest } from "../../../lab/commands/load/generator";
import { pollUntil } from "../../../scripts/command/poll";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { labMissing } from "./lab-fixture";

/** Candidate rates in requests per second, the usual one first. */
const RATES = [200, 100, 50] as const;
/**
 * Share of total CPU time that must stay idle under load. With only a quarter idle, a deploy starves tailscaled, which
 * mistakes its own slowness for a network failure, reopens its socket, and leaves requests hanging for up to 40 s.
 */
const IDLE_SHARE = 0.4;
/**
 * Idle CPU share at which the lab counts as settled after a deploy. Without requests it leaves two thirds of two cores
 * idle.
 */
const AT_REST_SHARE = 0.6;
const REST = Duration.minutes(3);

/** Measures the rate in the global setup, from which the test processes inherit it. @param url a gateway's URL */
export async function findCarriedRate(url: string): Promise<void> {
  await pollUntil(
    () => idleDuring(pause(5_000)),
    (idle) => idle >= AT_REST_SHARE,
    { ms: REST.milliseconds, everyMs: 0 },
  );
  if (carriedRate() > 0) {
    process.stderr.write(`GVFX_E2E_RATE sets ${carriedRate()} requests a second\n`);
    return;
  }
  // A complete run may skip nothing, so it risks the lowest rate on a machine that is too busy for it.
  process.env.GVFX_E2E_RATE = process.env.GVFX_E2E === "all" ? String(RATES.at(-1)) : "0";
  for (const rate of RATES) {
    const idle = await idleDuring(startLoadTest({ url, rate, duration: Duration.seconds(8) }).done);
    process.stderr.write(`${rate} requests a second leave ${(100 * idle).toFixed(0)} % of this machine\n`);
    if (idle < IDLE_SHARE) continue;
    process.env.GVFX_E2E_RATE = String(rate);
    return;
  }
}

export function carriedRate(): number {
  return Number(process.env.GVFX_E2E_RATE);
}

/** Like `describe`, for tests that count each failed request. Skips them if this machine cannot sustain the load. */
export function describeUnderLoad(title: string, body: () => void): void {
  describeUnless(loadMissing(), title, body);
}

/** Why the tests under load are not run; undefined when they are. */
export function loadMissing(): string | undefined {
  return (
    labMissing() ??
    (carriedRate() > 0
      ? undefined
      : `beside the lab, ${RATES[RATES.length - 1]} requests a second leave this machine no time for a deploy`)
  );
}

async function idleDuring(work: Promise<unknown>): Promise<number> {
  const before = times();
  await work;
  const after = times();
  return (after.idle - before.idle) / (after.all - before.all);
}

function times(): { readonly idle: number; readonly all: number } {
  const each = cpus().map((cpu) => cpu.times);
  const sum = (of: (one: (typeof each)[number]) => number): number => each.reduce((total, one) => total + of(one), 0);
  return { idle: sum(({ idle }) => idle), all: sum((one) => Object.values(one).reduce((a, b) => a + b, 0)) };
}
