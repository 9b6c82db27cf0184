/**
 * How many requests a second this machine sends and answers beside the lab, with time left to deploy. Tests under load
 * look for what a deploy breaks; what an overloaded machine does says nothing of that.
 */
import { setTimeout as pause } from "node:timers/promises";
import { cpus } from "node:os";
import { Duration } from "../../contracts/units";
import { startLoad } from "../../scripts/lab/load/generator";
import { pollUntil } from "../../scripts/command/poll";
import { describeUnless } from "../systems/terraform/terraform";
import { labMissing } from "./lab-fixture";

/** The usual one first. */
const RATES = [200, 100, 50] as const;
/**
 * Of all cores' time, what must be left while the requests come. With a quarter left, a deploy beside them starves tailscaled,
 * which takes its own slowness for a lost network, opens its socket anew, and leaves requests hanging for up to 40 s.
 */
const IDLE_SHARE = 0.4;
/** What the lab leaves without any request, two thirds of two cores, once all that a deploy has started is at rest. */
const AT_REST_SHARE = 0.6;
const REST = Duration.minutes(3);

/** For the setup before all tests, which the files' processes inherit from. @param url of a gateway */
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
  process.env.GVFX_E2E_RATE = "0";
  for (const rate of RATES) {
    const idle = await idleDuring(startLoad({ url, rate, duration: Duration.seconds(8) }).done);
    process.stderr.write(`${rate} requests a second leave ${(100 * idle).toFixed(0)} % of this machine\n`);
    if (idle < IDLE_SHARE) continue;
    process.env.GVFX_E2E_RATE = String(rate);
    return;
  }
}

export function carriedRate(): number {
  return Number(process.env.GVFX_E2E_RATE);
}

/** Tests that count each failed request, where this machine carries the load. */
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
