import { BINANCE_BACKFILLS } from "../../contracts/binance";
import { binanceBackfillJob, binanceJob } from "../../constructs/jobs/binance";
import { appDatabaseUrl } from "../../constructs/jobs/postgres";
import { renderJob } from "../../constructs/nomad/render";
import { everything, pinned } from "./support/example-environment";

const live = renderJob(binanceJob(everything, pinned));
const backfill = renderJob(binanceBackfillJob(everything, pinned));

test("the Binance backfill job has one task group per kind of data, and tells the app's script which kind through NOMAD_ALLOC_INDEX", () => {
  expect(backfill.TaskGroups.map(({ Name, Count }) => [Name, Count])).toEqual(
    BINANCE_BACKFILLS.map((kind) => [kind, 1]),
  );
  const numbers = backfill.TaskGroups.map(({ Tasks: [task] }) => task.Env?.NOMAD_ALLOC_INDEX);
  expect(numbers).toEqual(["0", "1", "2", "3", "4"]);
});

test("every Binance backfill task gets the app's database URL and no exchange API key", () => {
  const url = appDatabaseUrl(everything, "{{ .Data.data.APP_DB_PASSWORD | urlquery }}");
  for (const { Templates } of [...live.TaskGroups, ...backfill.TaskGroups].flatMap(({ Tasks }) => Tasks)) {
    // The preload's source names the key's variables, and renders nothing.
    const rendered = (Templates ?? []).filter(({ DestPath }) => DestPath !== "local/app-preload.mjs");
    const texts = rendered.map(({ EmbeddedTmpl }) => EmbeddedTmpl).join("\n");
    expect(texts).toContain(`TIMESCALE_URL=${url}`);
    expect(texts).not.toMatch(/_(API|SECRET)_KEY/);
  }
});

test("the Binance job has the preload and the kernel settings that detect a dead stream", () => {
  expect(live.TaskGroups[0].Tasks[0]).toMatchObject({
    Env: { BUN_OPTIONS: expect.stringContaining("app-preload.mjs") },
    Config: { sysctl: [{ "net.ipv4.tcp_keepalive_time": "5" }] },
  });
});
