/** Reconstructing a night's events from the data that Nomad still has in the morning. */
import { listEvents } from "../../../scripts/health/history/events";
import { formatEventHistory } from "../../../scripts/health/history/format-events";
import { environment } from "../../jobs/support/example-environment";
import type { NomadHistory, PastAllocation } from "../../../scripts/systems/nomad/history";

const NIGHT = Date.UTC(2026, 0, 10, 3);
const at = (seconds: number): number => NIGHT + seconds * 1_000;
const MORNING = at(4 * 3_600);
const EVENING = at(-6 * 3_600);

/** Returns an allocation whose single task ran between two times. Without an end time, it is still running. */
function copy(
  job: string,
  node: string,
  from: number,
  to?: number,
  more: Partial<PastAllocation> = {},
): PastAllocation {
  const events = [{ at: at(from), what: "Started" }, ...(to === undefined ? [] : [{ at: at(to), what: "Killed" }])];
  const task = { startedAt: at(from), finishedAt: to === undefined ? undefined : at(to), events };
  return {
    job,
    node,
    status: to === undefined ? "running" : "complete",
    changedAt: at(to ?? from),
    tasks: [task],
    ...more,
  };
}
const QUIET: NomadHistory = {
  nodes: [
    { name: "server-1", events: [] },
    { name: "server-2", events: [] },
  ],
  allocations: [copy("gvfx-api", "server-1", -90_000), copy("gvfx-api", "server-2", -90_000)],
  deployments: [],
};
const seen = (past: Partial<NomadHistory>) => listEvents({ ...QUIET, ...past }, EVENING, MORNING);

test("the history has no events for a period without failures or deploys", () => {
  expect(seen({})).toEqual([]);
  expect(formatEventHistory(environment, [], new Date(EVENING), new Date(MORNING))).toMatch(/nothing was deployed\.$/);
});

test("a lost node is reported with its downtime, the jobs that stopped, and where they resumed", () => {
  const nodes = [
    QUIET.nodes[0],
    {
      name: "server-2",
      events: [
        { at: at(0), what: "Node heartbeat missed" },
        { at: at(65), what: "Node reregistered by heartbeat" },
      ],
    },
  ];
  // The task was marked dead only when the machine returned, but had served nothing since the loss.
  const lost = copy("gvfx-worker", "server-2", -5_000, 66);
  const found = seen({ nodes, allocations: [...QUIET.allocations, lost, copy("gvfx-worker", "server-1", 18)] });
  expect(found).toEqual([
    { at: at(0), until: at(65), who: "server-2", what: "away" },
    { at: at(0), until: at(18), who: "gvfx-worker", what: "nothing ran", then: "server-1" },
  ]);
  expect(formatEventHistory(environment, found, new Date(EVENING), new Date(MORNING))).toBe(
    [
      "production, since 01-09 21:00:00 UTC",
      "  01-10 03:00:00  server-2     was down for 1 min 5 s",
      "  01-10 03:00:00  gvfx-worker  had no running allocation for 18.0 s, then ran on server-1",
      "Nomad takes up to 16s to detect a lost node, so the node and its jobs may have been down that much longer.",
    ].join("\n"),
  );
});

test("each failure of a task is a separate event, which has no end time if the job has not recovered", () => {
  const flapping: PastAllocation = {
    ...copy("gvfx-worker", "server-1", 0),
    tasks: [
      {
        startedAt: at(0),
        finishedAt: undefined,
        events: [
          { at: at(100), what: "Terminated" },
          { at: at(110), what: "Started" },
          { at: at(200), what: "Terminated" },
        ],
      },
    ],
  };
  expect(seen({ allocations: [flapping] })).toEqual([
    { at: at(100), until: at(110), who: "gvfx-worker", what: "nothing ran", then: "server-1" },
    { at: at(200), who: "gvfx-worker", what: "nothing ran" },
  ]);
});

test("a finished prestart task does not count as a stopped replica", () => {
  const [main] = copy("gvfx-postgres", "server-1", 5).tasks;
  const [prepares] = copy("gvfx-postgres", "server-1", 0, 4).tasks;
  expect(seen({ allocations: [copy("gvfx-postgres", "server-1", 0, undefined, { tasks: [prepares, main] })] })).toEqual(
    [],
  );
});

test("the history merges the jobs of one deploy into one event, gives a failed deployment's reason, and omits deployments before the period", () => {
  const deployment = (job: string, seconds: number, status = "successful", why = "") => {
    return { job, version: 3, status, why, at: at(seconds) };
  };
  expect(
    seen({
      deployments: [
        deployment("gvfx-api", 20),
        deployment("gvfx-frontend", 0),
        deployment("gvfx-worker", 40, "failed", "Failed due to unhealthy allocations"),
        deployment("gvfx-api", -90_000),
      ],
    }),
  ).toEqual([
    { at: at(0), who: "gvfx-frontend, gvfx-api", what: "deployed" },
    { at: at(40), who: "gvfx-worker", what: "deploy failed", then: "Failed due to unhealthy allocations" },
  ]);
});

test("the history prints the latest ten events, and the number of earlier ones", () => {
  const many = Array.from({ length: 14 }, (_, i) => ({ at: at(i), who: "gvfx-api", what: "deployed" as const }));
  const text = formatEventHistory(environment, many, new Date(EVENING), new Date(MORNING)).split("\n");
  expect(text).toHaveLength(12);
  expect(text[1]).toBe("  4 earlier: use --json to list them");
});
