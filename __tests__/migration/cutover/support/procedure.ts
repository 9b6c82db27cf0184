/** Runs the real steps on the clients' double, as `gvfx cutover` would. */
import { Duration } from "../../../../contracts/units";
import { runCutover, type CutoverRunResult } from "../../../../migration/cutover/procedure";
import type { CutoverDirection } from "../../../../migration/cutover/ledger-entry";
import { planCutover } from "../../../../migration/cutover/planner";
import { CUTOVER_CLAIM_ID } from "../../../../migration/cutover/half-done";
import type { ProcedureClaimClient } from "../../../../scripts/procedure/claims";
import { claimsIn, MemoryKv } from "../../../procedure/support/memory-kv";
import { buildAllCutoverSteps } from "../../../../migration/cutover/steps/all";
import type { CutoverSettings } from "../../../../migration/cutover/settings";
import { inputs, planOf } from "./small-cutover";
import { TRIGGERS, type ClientsDouble } from "./clients-double";
import type { MemoryLedger } from "./memory-ledger";

export const SETTINGS: CutoverSettings = {
  environment: "production",
  legacyCheckout: "/home/trader/app",
  watch: Duration.hours(48),
  watchPollInterval: Duration.hours(12),
  guardianSilentAfter: Duration.hours(36),
  triggers: TRIGGERS,
  triggerWindows: {},
  triggerVerdictTimeout: Duration.minutes(12),
  handoverDowntime: Duration.minutes(3),
  trafficRequests: 200,
  commands: {
    plan: "gvfx cutover plan",
    run: "gvfx cutover run",
    rollBack: "gvfx cutover roll-back",
    status: "gvfx cutover status",
    move: "gvfx data move",
    moveStatus: "gvfx data move status",
    resumeTrading: "gvfx trading resume",
    doctor: "gvfx doctor",
    why: "gvfx why gvfx-worker",
    lease: "gvfx lease status",
    smoke: "gvfx smoke",
    coverage: "gvfx data coverage --gold",
    backfill: "gvfx data backfill --gold",
    sections: "gvfx sections",
    diff: (stack) => `cdktf diff ${stack}`,
    deploy: (stack) => `gvfx deploy ${stack}`,
    seeLegacyWorker: "ssh legacy pgrep -af jobs/worker.ts",
  },
};
export const { order, all } = buildAllCutoverSteps(SETTINGS);
export const FORWARD = order.forward.map(({ id }) => id);

export async function perform(
  ledger: MemoryLedger,
  clients: ClientsDouble,
  direction: CutoverDirection = "forward",
  {
    data = false,
    accept = {},
    lines = [],
    without = [],
    beforeStep,
    signal = new AbortController().signal,
    claims = claimsIn(new MemoryKv()),
  }: {
    readonly signal?: AbortSignal;
    readonly claims?: ProcedureClaimClient;
    /** Called with the id of each step as it begins. */
    readonly beforeStep?: (id: string) => unknown;
    readonly data?: boolean;
    /** Forward steps to omit, as a release without them would. */
    readonly without?: readonly string[];
    readonly accept?: Readonly<Record<string, string>>;
    readonly lines?: string[];
  } = {},
): Promise<CutoverRunResult> {
  const forward = order.forward.filter(({ id }) => !without.includes(id));
  const plan = planOf(planCutover(inputs(await ledger.entries(), direction, { order: { ...order, forward }, data })));
  return runCutover({
    plan,
    claim: () => claims.take(direction === "forward" ? "cutover" : "roll-back", CUTOVER_CLAIM_ID),
    ledger,
    clients,
    steps: all.map((step): typeof step => ({
      ...step,
      perform(context) {
        beforeStep?.(step.id);
        return step.perform(context);
      },
    })),
    triggers: clients.triggers,
    accept: new Map(Object.entries(accept)),
    say: (line) => lines.push(line),
    signal,
  });
}
