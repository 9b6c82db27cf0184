/** Bun preloads this module before the platform's preload. It runs the worker through a plan, and then kills it. */
import { readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { WORKER_INGESTION_TRIGGER_TYPES } from "../../../runtime/shared/ingest-locks";
import { readAppStatusReport, APP_STATUS_DIR_ENV_VARIABLE } from "../../../runtime/shared/work-report";
import { ConvexDouble } from "./convex-double";
import { SimulatedNetwork } from "./network";
import { PLAN_VARIABLE, type IngestionRunRow, type Outcome, type Plan } from "./plan";
import { SteppedClock } from "./stepped-clock";

const plan: Plan = JSON.parse(readFileSync(process.env[PLAN_VARIABLE]!, "utf8"));
const clock = new SteppedClock(plan.from);
const driver = dirname(createRequire(join(process.cwd(), "package.json")).resolve("postgres"));
clock.waitFor((await import(join(driver, "query.js"))).Query, plan.clockFile);
const database = (await import(join(driver, "index.js"))).default(process.env.TIMESCALE_URL, { max: 1 });

const convex = new ConvexDouble(plan.convexFile);
await convex.insert("ingestion_configs", plan.ingestionConfigs);
// The lease program, which is not run here, releases the previous worker's locks in this way.
for (const { fields } of convex.rows("ingestion_runs"))
  if (fields.status === "running" && WORKER_INGESTION_TRIGGER_TYPES.includes(fields.trigger as string))
    await convex.call("ingestion_runs:complete", { id: fields.id, status: "abandoned" });
const earlierRuns = convex.rows("ingestion_runs").length;

const network = new SimulatedNetwork(convex, plan.frameMs);
// Loading the app takes real time, so the clock starts when its entry point opens the stream.
void new Promise<void>((resolve) => network.install(resolve)).then(async () => {
  if (plan.scripts.length > 0) {
    const { default: api } = await import(join(process.cwd(), "src/api/routes/index.ts"));
    network.servers.set(plan.apiUrl, async (request) => api.fetch(request));
  }
  await clock.run();
});
for (const [at, settings] of plan.exchange)
  if (at <= plan.from) network.exchange.configure(settings);
  else setTimeout(() => network.exchange.configure(settings), at - plan.from);

for (const { everyMs, sql } of plan.samplers) setInterval(async () => await database.unsafe(sql), everyMs);

const [scriptOutput, scriptErrors]: string[][] = [[], []];
const AsyncFunction = (async () => undefined).constructor as FunctionConstructor;
for (const { at, everyMs, code } of plan.scripts) {
  const script = new AsyncFunction("console", code);
  const run = (): Promise<void> =>
    script({ log: (...words: unknown[]) => scriptOutput.push(words.join(" ")) }).catch((error: unknown) =>
      scriptErrors.push(`${new Date().toISOString()} ${error}`),
    );
  setTimeout(() => {
    if (everyMs) setInterval(run, everyMs);
    void run();
  }, at - plan.from);
}

const reports: Outcome["reports"][number][] = [];
const workFolder = process.env[APP_STATUS_DIR_ENV_VARIABLE];
function recordReport(): void {
  if (workFolder) reports.push({ at: Date.now(), ...readAppStatusReport(workFolder) });
}
setInterval(recordReport, 60_000);

setTimeout(() => {
  recordReport();
  const { user, system } = process.cpuUsage();
  const runs = convex.rows("ingestion_runs").slice(earlierRuns);
  const outcome: Outcome = {
    requests: network.requests,
    refused: [...network.refused],
    runs: runs.flatMap(({ fields }) => (fields.source_type === "bingx" ? [fields as unknown as IngestionRunRow] : [])),
    reports,
    scriptOutput,
    scriptErrors,
    cpuSeconds: (user + system) / 1e6,
  };
  convex.save();
  writeFileSync(plan.outcomeFile, JSON.stringify(outcome));
  process.kill(process.pid, "SIGKILL");
}, plan.until - plan.from);
