/** A five-step cutover over a state of three facts, for the planner and gate tests. */
import { runCutover, type CutoverRunResult } from "../../../../migration/cutover/procedure";
import type { CutoverDirection, LedgerEntry } from "../../../../migration/cutover/ledger-entry";
import { planCutover, type PlanResult, type PlanInputs } from "../../../../migration/cutover/planner";
import type { CutoverStepDefinition, StepOutcome } from "../../../../migration/cutover/step";
import type { CheckOutcome } from "../../../../scripts/command/outcome";
import type { CutoverLedger } from "../../../../migration/cutover/ledger";

export class Clients {
  owner = "legacy";
  traffic = "legacy";
  /** Every change made, in order. No change may appear twice. */
  readonly changes: string[] = [];
  outcomes = new Map<string, StepOutcome>();
  set(key: "owner" | "traffic", to: string): void {
    if (this[key] === to) return;
    this[key] = to;
    this.changes.push(`${key} ${to}`);
  }
}

const text = { normal: "well", checkCommands: [] };
const check = (id: string): CutoverStepDefinition<Clients> => ({
  id,
  kind: "check",
  title: id,
  ...text,
  acceptable: id === "smoke",
  perform: ({ clients }) => Promise.resolve(clients.outcomes.get(id) ?? { verdict: "pass", detail: "well" }),
});
const change = (id: string, key: "owner" | "traffic", to: string): CutoverStepDefinition<Clients> => ({
  id,
  kind: "change",
  title: id,
  ...text,
  perform: ({ clients }) => {
    const planted = clients.outcomes.get(id);
    if (planted) return Promise.resolve(planted);
    clients.set(key, to);
    return Promise.resolve({ verdict: "pass", detail: `${key} is ${to}`, facts: { [key]: to } });
  },
});

export const FORWARD = [
  check("preflight"),
  check("smoke"),
  change("give-worker", "owner", "nomad"),
  check("one-writer"),
  change("switch-traffic", "traffic", "nomad"),
];
export const ROLL_BACK = [
  change("take-worker", "owner", "legacy"),
  change("traffic-back", "traffic", "legacy"),
  check("data-back"),
  check("legacy-serves"),
];
export const STEPS = [...FORWARD, ...ROLL_BACK];
export const ORDER = { forward: FORWARD, "roll-back": ROLL_BACK };

export const inputs = (
  entries: readonly LedgerEntry[],
  direction: CutoverDirection = "forward",
  changes: Partial<PlanInputs> = {},
): PlanInputs => ({
  environment: "production",
  settings: { watch: "48h" },
  retired: false,
  evidence: { dataMove: "pass" },
  entries,
  direction,
  now: "2026-01-01T12:00:00.000Z",
  order: ORDER,
  commands: {
    run: "gvfx cutover run",
    rollBack: "gvfx cutover roll-back",
    status: "gvfx cutover status",
    move: "gvfx data move",
  },
  ...changes,
});

export function planOf(planned: PlanResult) {
  if ("problems" in planned) throw new Error(planned.problems.join("\n"));
  return planned.plan;
}

export interface RunOptions {
  readonly direction?: CutoverDirection;
  readonly accept?: Readonly<Record<string, string>>;
  readonly triggers?: () => Promise<CheckOutcome>;
  readonly signal?: AbortSignal;
  readonly data?: boolean;
  readonly lines?: string[];
}

/** Plans from the current state and executes the plan, as `gvfx cutover run` does. */
export async function run(
  ledger: CutoverLedger,
  clients: Clients,
  {
    direction = "forward",
    accept = {},
    triggers = () => Promise.resolve({ verdict: "pass", detail: "no trigger" }),
    signal = new AbortController().signal,
    data,
    lines = [],
  }: RunOptions = {},
): Promise<CutoverRunResult> {
  const plan = planOf(planCutover(inputs(await ledger.entries(), direction, { data })));
  return runCutover({
    plan,
    ledger,
    clients,
    steps: STEPS,
    triggers,
    accept: new Map(Object.entries(accept)),
    say: (line) => lines.push(line),
    signal,
  });
}
