/** Runs the guardian's bundle as its job does, against doubles, under Node and (if installed) Bun. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { KEYS, TOKENS } from "./support/doubles";
import { BUNDLE, createHarness, type GuardianHarness } from "./support/guardian-harness";

const RUNTIMES = [
  ["node", process.execPath],
  ["bun", "bun"],
] as const;
const isInstalled = (command: string) => spawnSync(command, ["--version"]).status === 0;

let harness: GuardianHarness;
afterEach(() => harness?.clear());

for (const [runtime, command] of RUNTIMES) {
  const here = isInstalled(command);
  const on = here ? describe : describe.skip;
  on(`under ${runtime}${here ? "" : " (not run: it is not on PATH)"}`, () => {
    test("in act mode, a failing API makes the guardian roll back the worker and then traffic, and report that in alerts, ledger and metrics", async () => {
      harness = createHarness("nomad", "nomad");
      await harness.start(command, "act");
      for (const name of ["apiErrorRatio", "rlErrorRatio", "duplicateIngestionRuns", "unresolvedConvexWriteFailures"])
        await harness.verdict(name, "pass");
      expect(JSON.parse(await harness.get("/healthz"))).toMatchObject({ status: "ok" });
      expect(harness.kv.writes).toEqual([]);

      harness.api.unhealthy = true;
      await harness.waitFor("the roll-back", () => harness.kv.get(KEYS.traffic) === "legacy");
      expect(harness.kv.writes).toEqual(["gvfx/worker-owner=nobody", "gvfx/traffic=legacy"]);
      await harness.waitFor("its entries", () => harness.nomad.of("rollback").length === 2);
      expect(harness.nomad.of("rollback").map(({ key, from, to }) => [key, from, to])).toEqual([
        [KEYS.workerOwner, "nomad", "nobody"],
        [KEYS.traffic, "nomad", "legacy"],
      ]);
      await harness.waitFor(
        "its alerts",
        () => harness.alerts.filter((alert) => alert.kind === "rollback").length === 2,
      );
      expect(harness.alerts.find((alert) => alert.kind === "verdict" && alert.verdict === "fail")).toMatchObject({
        trigger: "apiErrorRatio",
        severity: "critical",
        previous: "pass",
        environment: "test",
        workerOwner: "nomad",
      });
      expect(harness.alerts.find((alert) => alert.kind === "rollback")?.summary).toContain(
        "Start the legacy worker now",
      );

      // Traffic now goes to legacy, so probes no longer measure Nomad's services. The verdict becomes inconclusive, and
      // the guardian takes no further action.
      await harness.verdict("apiErrorRatio", "inconclusive");
      expect(harness.kv.writes).toHaveLength(2);
      expect(await harness.get("/metrics")).toContain('switches{worker_owner="nobody",traffic="legacy"} 1');

      expect(await harness.stop()).toBe(0);
      expect(harness.alerts.filter(({ trigger }) => trigger === "rlErrorRatio")).toEqual([]);
      const kinds = new Set([...harness.nomad.entries.values()].flatMap((items) => items.kind ?? []));
      expect(kinds).toEqual(new Set(["start", "verdict", "summary", "trading", "rollback", "stop"]));
      expect(harness.alertRequests.filter((request) => request.path === "/alive").length).toBeGreaterThan(1);
      expect(
        harness.alertRequests.every((request) => request.headers.authorization === `Bearer ${TOKENS.ALERT_TOKEN}`),
      ).toBe(true);
      for (const token of Object.values(TOKENS)) {
        expect(harness.output).not.toContain(token);
        expect(JSON.stringify([...harness.nomad.entries.values(), ...harness.alerts])).not.toContain(token);
      }
    });

    test("GET /pages lists an alert until it is resolved, also after a guardian restart, and never lists the test alert", async () => {
      harness = createHarness("nomad", "nomad");
      harness.pageAfterMs = 200;
      await harness.start(command, "advise");
      const listPages = async (): Promise<string[]> =>
        JSON.parse(await harness.get("/pages")).pages.map(({ id }: { id: string }) => id);
      const isStored = (id: string) => harness.nomad.entries.get("gvfx/guardian/incidents")?.state.includes(`"${id}"`);
      await harness.testAlerts();
      harness.convexStatus = 503;
      await harness.waitFor("the stored pages", () => isStored("service:convex") && isStored("late:backup"));
      expect(await listPages()).toEqual(expect.arrayContaining(["outage:service:convex", "late:backup"]));
      expect(await harness.get("/pages")).not.toContain("test alert");

      await harness.stop();
      harness.output = "";
      await harness.start(command, "advise");
      await harness.waitFor("the stored pages", async () => JSON.parse(await harness.get("/pages")).isComplete);
      expect(await listPages()).toEqual(expect.arrayContaining(["outage:service:convex", "late:backup"]));
      harness.convexStatus = 200;
      await harness.waitFor("the recovery", async () => !(await listPages()).includes("outage:service:convex"));
    });

    test("a period in which no guardian ran is alerted and recorded exactly once, and an ordinary restart is not reported", async () => {
      harness = createHarness("nomad", "nomad");
      const incidents = () => harness.nomad.entries.get("gvfx/guardian/incidents");
      const readState = () => JSON.parse(incidents()?.state ?? "{}");
      const runUntilCheckpoint = async (): Promise<void> => {
        const startedAt = Date.now();
        harness.output = "";
        await harness.start(command, "advise");
        await harness.waitFor("a checkpoint", () => readState().checkpoint?.at > startedAt);
        await harness.stop();
      };
      await runUntilCheckpoint();
      const { checkpoint } = readState();
      const earlier = { ...checkpoint, at: checkpoint.at - 300_000, uptimeMs: checkpoint.uptimeMs - 300_000 };
      incidents()!.state = JSON.stringify({ ...readState(), checkpoint: earlier });
      await runUntilCheckpoint();
      await runUntilCheckpoint();
      const notice = {
        severity: "warning",
        summary: expect.stringMatching(/^No guardian ran for (up to )?[56] min( \d+ s)?,/),
      };
      expect(harness.alerts.filter(({ kind }) => kind === "monitoring-gap")).toMatchObject([notice]);
      expect(harness.nomad.of("monitoring-gap")).toMatchObject([notice]);
    });

    test("in advisory mode, the guardian alerts on and records a failing duplicate-workers trigger, but rolls nothing back", async () => {
      harness = createHarness("nomad", "nomad");
      await harness.start(command, "advise");
      await harness.verdict("duplicateIngestionRuns", "pass");
      // Passes of two workers' monitors, each with a 300 s interval. Each timestamp is repeated because several checks
      // consume the list.
      harness.api.monitorPasses = [0, 100, 300, 400, 600, 700].flatMap((seconds) => Array(8).fill(seconds * 1_000));
      await harness.verdict("duplicateIngestionRuns", "fail");
      await harness.waitFor("the alert", () =>
        harness.alerts
          .find((alert) => alert.trigger === "duplicateIngestionRuns" && alert.verdict === "fail")
          ?.summary.includes("Roll back the cutover"),
      );
      await harness.waitFor("the entry", () =>
        harness.nomad
          .of("verdict")
          .some((entry) => entry.trigger === "duplicateIngestionRuns" && entry.verdict === "fail"),
      );
      // The guardian halts trading in both modes. Here the attempt fails, because the API double has no kill switch.
      await harness.waitFor("the alert of two workers", () =>
        harness.alerts.some(({ kind, summary }) => kind === "one-worker" && summary.includes("could not be halted")),
      );
      expect(harness.kv.writes).toEqual([]);
      expect(harness.nomad.of("rollback")).toEqual([]);
    });
  });
}

describe("a failed gateway", () => {
  test.each(["advise", "act"] as const)(
    "is replaced after the guardian in %s mode requests one Nomad evaluation, which its metrics count",
    async (mode) => {
      harness = createHarness("legacy", "legacy");
      await harness.start(process.execPath, mode);
      await harness.waitFor(
        "that all is well",
        async () =>
          (await harness.get("/metrics")).includes('gvfx_guardian_failed_allocations{job="gvfx-gateway"} 0') && "seen",
      );
      expect(harness.gateway.evaluations).toEqual([]);
      harness.gateway.fail("server-2");
      await harness.waitFor("the evaluation", () => harness.gateway.newest("server-2").ClientStatus === "running");
      await harness.waitFor(
        "its count",
        async () =>
          (await harness.get("/metrics")).includes('gvfx_guardian_evaluations_total{job="gvfx-gateway"} 1') && "seen",
      );
      expect(harness.output).toContain("evaluated, attempt 1");
      expect(
        harness.nomadRequests
          .filter(({ path }) => path.endsWith("/evaluate"))
          .map(({ headers }) => headers["x-nomad-token"]),
      ).toEqual([TOKENS.NOMAD_TOKEN]);
      expect(harness.alerts.filter(({ kind }) => kind === "system-job")).toEqual([]);
      expect(harness.kv.writes).toEqual([]);
    },
  );
});

describe("the guardian when its dependencies fail", () => {
  test("a full disk and a failed, overdue restore rehearsal cause no rollback", async () => {
    harness = createHarness("nomad", "nomad");
    const [longAgo, measuredAt] = [1_000, Date.now()].map((at) => new Date(at).toISOString());
    const full = (node: string) => JSON.stringify({ node, measuredAt, totalBytes: 9, freeBytes: 1, peaks: [] });
    harness.nomad.entries.set("gvfx/backup/disks", { data: full("server-1"), backup: full("server-2") });
    harness.nomad.entries.set("gvfx/backup/rehearsal", { localLastSuccess: longAgo, localLastFailure: measuredAt });
    await harness.start(process.execPath, "act");
    await harness.waitFor("the warning", () => harness.alerts.some(({ kind }) => kind === "disk"));
    await harness.verdict("apiErrorRatio", "pass");
    const metrics = await harness.get("/metrics");
    expect(metrics).toContain('gvfx_backup_rehearsal_last_success{repository="local",state="failed"} 1\n');
    expect(metrics).toContain(
      'gvfx_backup_disk_free_bytes{disk="data"} 1\ngvfx_backup_disk_free_bytes{disk="backup"} 1',
    );
    expect(metrics).toContain('gvfx_guardian_verdict{verdict="fail"} 0');
    expect(harness.kv.writes).toEqual([]);
  });

  test("an empty 200 from the API makes the ingestion triggers inconclusive, and triggers are still evaluated while ledger writes and alerts fail", async () => {
    harness = createHarness("nomad", "nomad");
    harness.nomad.outage = true;
    harness.pageAfterMs = 200;
    harness.alertStatus = 503;
    await harness.start(process.execPath, "act");
    await harness.verdict("duplicateIngestionRuns", "pass");
    harness.api.storeFails = true;
    await harness.verdict("duplicateIngestionRuns", "inconclusive");
    await harness.verdict("unresolvedConvexWriteFailures", "inconclusive");
    await harness.verdict("apiErrorRatio", "pass");
    expect(harness.kv.writes).toEqual([]);
    harness.nomad.outage = false;
    harness.alertStatus = 200;
    await harness.waitFor("the entries of the outage", () => harness.nomad.of("start").length === 1);
    await harness.waitFor("the alerts of the outage", () => harness.alerts.some((alert) => alert.symptoms === "data"));
    expect(harness.output).toContain("the ledger cannot be written");
    expect(
      harness.nomadRequests
        .filter((request) => request.method === "PUT" && request.path.includes("/cutover/"))
        .every((request) => request.query.get("cas") === "0"),
    ).toBe(true);
  });

  test("while traffic goes to the legacy deployment, API errors leave the rollback trigger inconclusive and cause no rollback", async () => {
    harness = createHarness("nomad", "legacy");
    harness.api.unhealthy = true;
    await harness.start(process.execPath, "act");
    await harness.waitFor(
      "thirty rounds",
      async () =>
        Number(
          /rounds_total (\d+)/.exec(
            (await harness.get("/metrics")).split("# TYPE gvfx_guardian_rounds_total")[1] ?? "",
          )?.[1],
        ) >= 30,
    );
    await harness.verdict("apiErrorRatio", "inconclusive");
    expect(harness.kv.writes).toEqual([]);
  });

  test("API errors seen while Consul is also unreachable fail no trigger, and cause no rollback after Consul returns", async () => {
    harness = createHarness("nomad", "nomad");
    await harness.start(process.execPath, "act");
    await harness.verdict("apiErrorRatio", "pass");
    harness.kv.outage = () => true;
    harness.api.unhealthy = true;
    await harness.verdict("apiErrorRatio", "inconclusive");
    harness.api.unhealthy = false;
    harness.kv.outage = undefined;
    await harness.verdict("apiErrorRatio", "pass");
    expect(harness.output).not.toContain("-> fail");
    expect(harness.kv.writes).toEqual([]);
  });

  test("a data-plane outage pages with its cause, and neither advises nor performs a rollback", async () => {
    harness = createHarness("nomad", "nomad");
    harness.pageAfterMs = 3_000;
    await harness.start(process.execPath, "act");
    await harness.verdict("apiErrorRatio", "pass");
    [harness.convexStatus, harness.api.unhealthy] = [503, true];
    await harness.verdict("apiErrorRatio", "fail");
    await harness.waitFor("the page", () => harness.alerts.some(({ causes }) => causes?.includes("service:convex")));
    expect(harness.alerts.filter(({ kind }) => kind === "verdict")).toEqual([]);
    expect(harness.kv.writes).toEqual([]);
  });

  test.each(["restore claim", "legacy's API is down"])(
    "warns and postpones an automatic rollback for as long as it is blocked (blocker: %s)",
    async (obstacle) => {
      harness = createHarness("nomad", "nomad");
      harness.api.unhealthy = true;
      if (obstacle === "restore claim") harness.kv.set(KEYS.claims, JSON.stringify([{ kind: "restore", beat: null }]));
      else harness.legacyStatus = 503;
      await harness.start(process.execPath, "act");
      await harness.waitFor("the warning", () => harness.alerts.some(({ summary }) => summary.includes(obstacle)));
      expect(harness.kv.writes).toEqual([]);
      harness.kv.set(KEYS.claims, "[]");
      harness.legacyStatus = 200;
      await harness.waitFor("the rollback", () => harness.kv.get(KEYS.traffic) === "legacy");
    },
  );

  test("pages before its first heartbeat when it starts during an outage", async () => {
    harness = createHarness("nomad", "nomad");
    [harness.convexStatus, harness.pageAfterMs] = [503, 2_000];
    await harness.start(process.execPath, "advise");
    const heartbeat = await harness.waitFor("a heartbeat", () =>
      harness.alertRequests.find(({ path }) => path === "/alive"),
    );
    const earlier = harness.alertRequests.slice(0, harness.alertRequests.indexOf(heartbeat));
    expect(earlier.map(({ body }) => JSON.parse(body).causes)).toContain("service:convex");
  });

  test("a test alert also sends a heartbeat, although regular heartbeats are still withheld after startup", async () => {
    harness = createHarness("nomad", "nomad");
    harness.convexStatus = 503;
    await harness.start(process.execPath, "advise");
    await harness.waitFor("the startup check", () =>
      harness.output.includes("withheld: the guardian has just started"),
    );
    expect(await harness.testAlerts()).toMatchObject({ heartbeatError: null });
    expect(harness.alertRequests.map(({ path }) => path)).toContain("/alive");
  });

  test("withholds the heartbeat while alerts cannot be delivered", async () => {
    harness = createHarness("nomad", "nomad");
    await harness.start(process.execPath, "advise");
    const heartbeats = () => harness.alertRequests.filter(({ path }) => path === "/alive").length;
    await harness.waitFor("a heartbeat", () => heartbeats() > 0);
    harness.alertStatus = 404;
    expect(await harness.testAlerts()).toMatchObject({ alertError: "the destination answered 404" });
    const summaries = harness.nomad.of("summary").length;
    await harness.waitFor("requests in flight", () => harness.nomad.of("summary").length > summaries + 1);
    const before = heartbeats();
    await harness.waitFor("more rounds", () => harness.nomad.of("summary").length > summaries + 3);
    expect(heartbeats()).toBe(before);
    harness.alertStatus = 200;
    await harness.waitFor("the queued alert", () => harness.alerts.some(({ kind }) => kind === "test"));
    expect(await harness.testAlerts()).toEqual({ alertError: null, heartbeatError: null, hasHeartbeat: true });
    expect(heartbeats()).toBeGreaterThan(before);
  });

  test("a failing trigger alerts but causes no rollback while legacy owns the worker", async () => {
    harness = createHarness("legacy", "nomad");
    harness.api.unhealthy = true;
    await harness.start(process.execPath, "act");
    await harness.verdict("apiErrorRatio", "fail");
    await harness.waitFor("the alert", () => harness.alerts.some((alert) => alert.verdict === "fail"));
    expect(harness.kv.writes).toEqual([]);
  });

  test("refuses to start without a token, and names the missing one", () => {
    const others = { ...TOKENS, API_TOKEN: "" };
    const { status, stdout } = spawnSync(process.execPath, [BUNDLE, join(__dirname, "..", "..", "package.json")], {
      env: { PATH: process.env.PATH, ...others },
      encoding: "utf8",
    });
    expect(status).toBe(1);
    expect(stdout).toContain("API_TOKEN is not set");
  });
});
