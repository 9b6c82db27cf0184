/**
 * Reads the open alerts of the guardian (the watchdog job) and the worker's market data report directly from their
 * allocations' ports. Nomad's reader token is enough. Also reads and writes the guardian's alert silences.
 */
import { z } from "zod";
import type { MarketDataReport } from "../../contracts/market-data-report";
import { JOBS } from "../../contracts/services";
import { OPEN_PAGES_HTTP_PATH } from "../../runtime/guardian/paging/conditions";
import {
  parseSilences,
  SILENCES_VARIABLE,
  type OpenPagesResponse,
  type Silence,
} from "../../runtime/guardian/paging/silences";
import { APP_STATUS_REPORT_HTTP_PATH } from "../../runtime/shared/work-report";
import { gvfxInvocation } from "../command/invocation";
import type { AllocationAddress, Connection } from "./connection";
import type { TransportOptions } from "./http";
import { NomadApi } from "./nomad/api";
import { NomadVariablesClient } from "./nomad/variables";

type AllocationAccess = Pick<Connection, "nomad" | "readAllocation">;

const portsSchema = z.array(z.object({ HostIP: z.string(), Value: z.number() })).nullish();
const allocationsSchema = z.array(
  z.object({
    JobID: z.string(),
    DesiredStatus: z.string(),
    ClientStatus: z.string(),
    AllocatedResources: z.object({ Shared: z.object({ Ports: portsSchema }) }).nullish(),
  }),
);

const leaseStateSchema = z.object({ childPid: z.number().nullable() });
const spanSchema = z.object({ pair: z.string(), interval: z.string(), from: z.number(), to: z.number() });
const marketDataSchema: z.ZodType<MarketDataReport> = z.object({
  startedAt: z.number(),
  missing: z.array(z.string()),
  isPaused: z.boolean(),
  comparison: z
    .object({
      at: z.number(),
      validUntil: z.number(),
      rows: z.number(),
      differing: z.array(z.string()),
      example: z.string().optional(),
    })
    .optional(),
  comparisonError: z.string().optional(),
  repair: z
    .object({
      percent: z.number(),
      repairedRows: z.number(),
      unserved: z.array(spanSchema.extend({ rows: z.number() })),
      rejected: z.array(spanSchema.extend({ rows: z.number(), example: z.string() })).optional(),
      holes: z.array(spanSchema),
    })
    .optional(),
  isRepairOff: z.boolean().optional(),
  openGaps: z.array(spanSchema).optional(),
  exchangeFaults: z
    .array(
      z.object({
        kind: z.enum(["symbol", "ban", "outage", "request", "unknown"]),
        message: z.string(),
        symbol: z.string().optional(),
        pair: z.string().optional(),
        isIsolated: z.boolean().optional(),
      }),
    )
    .optional(),
});
const workReportSchema = z.object({ marketData: marketDataSchema.optional() });
const conditionsSchema = z.record(
  z.string(),
  z.object({ severity: z.enum(["critical", "warning"]), level: z.number() }),
);
/** Schema of the open alerts that the watchdog job (the guardian) reports. */
const pageReportSchema = z.object({
  pages: z.array(
    z.object({
      id: z.string(),
      severity: z.string(),
      summary: z.string(),
      conditions: conditionsSchema,
      silencedUntil: z.string().optional(),
    }),
  ),
  isComplete: z.boolean(),
  silences: z.array(z.object({ id: z.string(), until: z.string(), conditions: conditionsSchema })),
  undelivered: z.object({ count: z.number(), error: z.string() }).optional(),
});

/** Lists a job's running allocations, without those that are being replaced. */
async function locateAllocations(
  connection: AllocationAccess,
  job: string,
  transport: TransportOptions,
): Promise<AllocationAddress[]> {
  const endpoint = connection.nomad("reader");
  const nomad = new NomadApi({ ...endpoint, transport: { ...endpoint.transport, ...transport } });
  const filter = encodeURIComponent(`JobID == "${job}" and ClientStatus == "running"`);
  return allocationsSchema
    .parse(await nomad.read(`/v1/allocations?resources=true&filter=${filter}`, `Nomad's allocations of ${job}`))
    .filter(
      ({ JobID, ClientStatus, DesiredStatus }) =>
        JobID === job && ClientStatus === "running" && DesiredStatus === "run",
    )
    .flatMap(({ AllocatedResources }) => AllocatedResources?.Shared.Ports?.slice(0, 1) ?? [])
    .map(({ HostIP, Value }) => ({ address: HostIP, port: Value }));
}

/**
 * Fetches the market data report directly from the running worker, so it works while the guardian job is down.
 * @returns undefined if no worker runs on Nomad, for example while its allocation waits for the lease
 * @throws Error if the report cannot be read, or the worker has none because it just started
 */
export async function readMarketDataReport(
  connection: AllocationAccess,
  signal?: AbortSignal,
): Promise<MarketDataReport | undefined> {
  const read = async (worker: AllocationAddress): Promise<MarketDataReport | undefined> => {
    const { childPid } = leaseStateSchema.parse(await connection.readAllocation(worker, "/state", signal));
    if (childPid === null) return undefined;
    const { marketData } = workReportSchema.parse(
      await connection.readAllocation(worker, APP_STATUS_REPORT_HTTP_PATH, signal),
    );
    if (marketData) return marketData;
    throw new Error("the worker has no market data report: it is still starting");
  };
  const results = await Promise.allSettled((await locateAllocations(connection, JOBS.worker, { signal })).map(read));
  // Only the worker that holds the lease has a report, so ignore errors from the other allocations if one is found.
  for (const result of results) if (result.status === "fulfilled" && result.value) return result.value;
  for (const result of results) if (result.status === "rejected") throw result.reason;
  return undefined;
}

/**
 * Returns the open alerts (pages) and the alert silences of the watchdog job (the guardian).
 * @throws Error if the guardian is unreachable, or has not yet loaded the alerts that were open before it started
 */
export async function readOpenAlertsAndSilences(
  connection: AllocationAccess & Pick<Connection, "env">,
  signal?: AbortSignal,
): Promise<OpenPagesResponse> {
  const gvfx = gvfxInvocation(connection.env.name);
  const guardians = await locateAllocations(connection, JOBS.guardian, { signal });
  if (guardians.length === 0) throw new Error(`${JOBS.guardian} is not running. Fix: ${gvfx} deploy cutover`);
  const requests = guardians.map((guardian) => connection.readAllocation(guardian, OPEN_PAGES_HTTP_PATH, signal));
  const response = await Promise.any(requests).catch(({ errors: [cause] }: AggregateError) => Promise.reject(cause));
  const report = pageReportSchema.parse(response);
  if (!report.isComplete)
    throw new Error(
      `the guardian has not loaded the open alerts of its previous instance yet. See: ${gvfx} logs guardian`,
    );
  return report;
}

/** Returns the alert silences (muted alerts) stored in a Nomad variable, including expired ones. */
export async function readSilences(connection: Pick<Connection, "nomad">): Promise<Silence[]> {
  const variables = new NomadVariablesClient(connection.nomad("reader"), "the reader's or the operator's token");
  return parseSilences((await variables.find(SILENCES_VARIABLE))?.items);
}

/**
 * Updates the stored alert silences (muted alerts) with check-and-set.
 * @param change returns undefined to change nothing
 * @returns whether they were changed
 */
export async function updateSilences(
  connection: Pick<Connection, "nomad">,
  change: (stored: readonly Silence[]) => readonly Silence[] | undefined,
): Promise<boolean> {
  const variables = new NomadVariablesClient(
    connection.nomad("operator"),
    "the operator's token, and deploy foundation after an upgrade",
  );
  for (;;) {
    const stored = await variables.find(SILENCES_VARIABLE);
    const silences = change(parseSilences(stored?.items));
    if (!silences) return false;
    if (await variables.replace(SILENCES_VARIABLE, { silences: JSON.stringify(silences) }, stored?.index ?? 0))
      return true;
  }
}
