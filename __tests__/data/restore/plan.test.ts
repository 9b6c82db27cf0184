import fc from "../../support/properties";
import {
  STOP_LEGACY_WORKER_AND_API_WARNING,
  planRestore,
  type RestorePlanningResult,
} from "../../../scripts/data/restore/plan/plan";
import type { RestoreFacts, RestoreRequest, RestoreStep } from "../../../scripts/data/restore/types";
import { facts, FOLDER, node, request } from "./support/facts";

const kinds = (planned: RestorePlanningResult): RestoreStep["kind"][] =>
  "plan" in planned ? planned.plan.steps.map(({ kind }) => kind) : [];
const problems = (planned: RestorePlanningResult): string =>
  "problems" in planned ? planned.problems.map(({ what, fix }) => `${what} / ${fix}`).join("\n") : "";
const OTHER = { run: "aaaaaaaaaaaa", host: "laptop", since: "2026-11-26T02:00:00.000Z" };
const BESIDE = ["fetch", "check-files", "prove-database", "load-objects", "prove-references", "mark-proven"];

test("a side-by-side restore verifies the restored data, keeps it beside the live data, and suggests the --in-place command", () => {
  const planned = planRestore(facts({ jobs: undefined }), request());
  expect(kinds(planned)).toEqual(BESIDE);
  expect(planned).toMatchObject({
    plan: {
      folder: FOLDER,
      notes: [
        expect.stringContaining(
          "npm run gvfx -- data restore --in-place --snapshot 01234567 --from server-2 --node server-1 --confirm production",
        ),
      ],
    },
  });
});

test("the plan for a restore rehearsal pulls missing container images first, and removes the restored data once verified", () => {
  expect(
    kinds(
      planRestore(
        facts({ nodes: [node("server-1"), node("server-2", { missingImages: ["postgres@sha256:1"] })] }),
        request({ mode: "rehearse", target: "server-2" }),
      ),
    ),
  ).toEqual(["pull", ...BESIDE, "remove"]);
});

test("an in-place restore verifies everything before it stops a job, and stops Postgres last and starts it first", () => {
  const planned = planRestore(facts(), request({ mode: "in-place" }));
  expect(kinds(planned)).toEqual([...BESIDE, "stop-backups", "stop-jobs", "prove-idle", "swap", "start-jobs"]);
  expect(planned).toMatchObject({
    plan: {
      steps: expect.arrayContaining([
        { kind: "stop-jobs", jobs: ["gvfx-worker", "gvfx-api", "gvfx-convex", "gvfx-objectstore", "gvfx-postgres"] },
        { kind: "start-jobs", jobs: ["gvfx-postgres", "gvfx-objectstore", "gvfx-convex"] },
      ]),
      notes: expect.arrayContaining([
        expect.stringMatching(/--discard-old.*--undo/),
        expect.stringMatching(/gvfx-worker.*gvfx-api.*--start$/),
        STOP_LEGACY_WORKER_AND_API_WARNING,
      ]),
    },
  });
});

test("an in-place restore reuses data that was already restored and verified, without fetching or verifying it again", () => {
  const nodes = [
    node("server-1", {
      restored: [{ path: FOLDER, shortId: "01234567", state: "proven", begun: false }],
      freeBytes: 0,
    }),
    { name: "server-2", silent: "no route" },
  ];
  expect(kinds(planRestore(facts({ nodes }), request({ mode: "in-place" })))).toEqual([
    "stop-backups",
    "stop-jobs",
    "prove-idle",
    "swap",
    "start-jobs",
  ]);
  expect(problems(planRestore(facts({ nodes: [nodes[0], node("server-2")] }), request()))).toMatch(
    /gvfx-restore-01234567.*--in-place.*--confirm production.*--discard-old --beside --node server-1 --confirm production/s,
  );
});

test("a restore is planned despite another run's mutex if --take-over names that run, or if the mutex is not on the target node", () => {
  expect(
    kinds(
      planRestore(
        facts({ nodes: [node("server-1", { owner: OTHER }), node("server-2")] }),
        request({ takeOver: OTHER.run }),
      ),
    ),
  ).toEqual(BESIDE);
  expect(
    kinds(planRestore(facts({ nodes: [node("server-1"), node("server-2", { owner: OTHER })] }), request())),
  ).toEqual(BESIDE);
});

test("the plan fetches the backup locally on the same node, streams it through the operator's machine to another node, or reads it from S3", () => {
  const way = (changes: Partial<RestoreRequest>) =>
    (planRestore(facts(), request(changes)) as { plan: { steps: readonly RestoreStep[] } }).plan.steps[0];
  expect(way({})).toMatchObject({ way: "stream" });
  expect(way({ target: "server-2" })).toMatchObject({ way: "same-node" });
  expect(way({ from: { kind: "s3" } })).toMatchObject({ way: "s3" });
});

test("after the data node is lost, an in-place restore starts no jobs, and tells the operator to deploy the data plane next", () => {
  const gone = facts({
    dataNode: "server-2",
    nodes: [{ name: "server-1", silent: "no route to host" }, node("server-2")],
  });
  const planned = planRestore(gone, request({ mode: "in-place", target: "server-2" }));
  expect(kinds(planned)).toEqual([...BESIDE, "stop-backups", "stop-jobs", "prove-idle", "swap"]);
  expect(planned).toMatchObject({
    plan: {
      notes: expect.arrayContaining([
        expect.stringMatching(/npm run gvfx -- deploy data-plane/),
        expect.stringMatching(/^server-1 /),
      ]),
    },
  });
});

// Each row is a planted defect: there must be no plan, and the message must name the defect and its fix.
const refusals: readonly (readonly [string, Partial<RestoreFacts>, Partial<RestoreRequest>, RegExp])[] = [
  [
    "a target that does not answer",
    { nodes: [{ name: "server-1", silent: "no route to host" }, node("server-2")] },
    {},
    /server-1.*no route to host.*--node server-2/,
  ],
  [
    "in place on a target that does not answer",
    { nodes: [{ name: "server-1", silent: "timeout" }, node("server-2")] },
    { mode: "in-place" },
    /server-1.*timeout.*server-2.*docs\/runbooks\/data-node-lost.md/,
  ],
  ["a target that is no node", {}, { target: "server-9" }, /"server-9".*server-1, server-2/],
  [
    "no container engine",
    { nodes: [node("server-1", { missingPrograms: ["docker"] }), node("server-2")] },
    {},
    /server-1.*docker.*systemctl start docker/,
  ],
  [
    "no room",
    { nodes: [node("server-1", { freeBytes: 2 ** 30 }), node("server-2")] },
    {},
    / 1 GiB.*1\.65 GiB.*--discard-old --node server-1/,
  ],
  [
    "backups on a node that does not answer",
    { nodes: [node("server-1"), { name: "server-2", silent: "refused" }] },
    {},
    /server-2.*refused.*--from s3/,
  ],
  [
    "no repository",
    { nodes: [node("server-1"), node("server-2", { hasRepository: false })] },
    {},
    /server-2.*--from NODE.*--from s3/,
  ],
  [
    "in place elsewhere than the jobs run",
    {},
    { mode: "in-place", target: "server-2" },
    /server-1.*dataPlane.node = "server-2"/,
  ],
  ["Nomad unknown", { jobs: { unknown: "no token" } }, { mode: "in-place" }, /no token.*--beside/],
  [
    "a volume that cannot be renamed",
    {
      nodes: [
        node("server-1", {
          volumes: [
            { name: "gvfx-postgres", path: "/srv/gvfx/gvfx-postgres", state: "filled", mountPoint: true, usedBy: [] },
          ],
        }),
        node("server-2"),
      ],
    },
    { mode: "in-place" },
    /\/srv\/gvfx\/gvfx-postgres .*--beside/,
  ],
  [
    "the data plane still runs elsewhere",
    {
      dataNode: "server-2",
      nodes: [
        node("server-1", {
          volumes: [
            {
              name: "gvfx-postgres",
              path: "/srv/gvfx/gvfx-postgres",
              state: "filled",
              mountPoint: false,
              usedBy: ["container postgres-1"],
            },
          ],
        }),
        node("server-2"),
      ],
    },
    { mode: "in-place", target: "server-2" },
    /server-1.*gvfx-postgres.*dataPlane.node = "server-2"/,
  ],
  [
    "a swap of another backup that broke off",
    {
      nodes: [
        node("server-1", {
          restored: [{ path: "/srv/gvfx/gvfx-restore-ffffffff", shortId: "ffffffff", state: "proven", begun: true }],
        }),
        node("server-2"),
      ],
    },
    { mode: "in-place" },
    /gvfx-restore-ffffffff.*server-1.*--undo --confirm production/,
  ],
  [
    "an undo that broke off",
    { nodes: [node("server-1", { undoing: true }), node("server-2")] },
    { mode: "in-place" },
    /server-1.*--undo --confirm production/,
  ],
  [
    "another run's turn",
    { nodes: [node("server-1", { owner: OTHER }), node("server-2")] },
    {},
    /aaaaaaaaaaaa.*laptop.*server-1.*2026-11-26T02:00:00\.000Z.*--take-over aaaaaaaaaaaa/,
  ],
  [
    "another run's turn than the one that is taken over",
    { nodes: [node("server-1", { owner: OTHER }), node("server-2")] },
    { takeOver: "bbbbbbbbbbbb" },
    /--take-over aaaaaaaaaaaa/,
  ],
  [
    "another restore",
    { nodes: [node("server-1", { restoreContainers: ["gvfx-restore-minio-7"] }), node("server-2")] },
    {},
    /server-1.*docker rm --force gvfx-restore-minio-7/,
  ],
];
test.each(refusals)("planning a restore is refused with the cause and a fix: %s", (_name, changed, wanted, message) => {
  expect(problems(planRestore(facts(changed), request(wanted)))).toMatch(new RegExp(message.source, "s"));
});

test("planning a restore reports all problems that block it at once, not only the first", () => {
  const bad = facts({
    nodes: [node("server-1", { freeBytes: 0, missingPrograms: ["tar"] }), node("server-2", { hasRepository: false })],
    jobs: { unknown: "no token" },
  });
  expect((planRestore(bad, request({ mode: "in-place" })) as { problems: unknown[] }).problems).toHaveLength(4);
});

test("only in-place restores swap volumes, only rehearsals delete data, and data jobs are restarted but trading jobs are not", () => {
  const silent = fc.constant("no answer");
  const anyNode = (name: string) =>
    fc.oneof(
      silent.map((why) => ({ name, silent: why })),
      fc
        .record({
          freeBytes: fc.constantFrom(0, 2 ** 40),
          hasRepository: fc.boolean(),
          proven: fc.boolean(),
          image: fc.boolean(),
        })
        .map(({ proven, image, ...rest }) =>
          node(name, {
            ...rest,
            missingImages: image ? ["x"] : [],
            restored: proven ? [{ path: FOLDER, shortId: "01234567", state: "proven" as const, begun: false }] : [],
          }),
        ),
    );
  const jobs = fc.oneof(
    fc.constant({ unknown: "?" }),
    fc.constant(undefined),
    fc.array(
      fc.record({
        id: fc.constantFrom("gvfx-postgres", "gvfx-objectstore", "gvfx-convex", "gvfx-api", "gvfx-worker"),
        state: fc.constantFrom("running" as const, "stopped" as const, "absent" as const),
        node: fc.constantFrom("server-1", "server-2", undefined),
      }),
      { maxLength: 3 },
    ),
  );
  fc.assert(
    fc.property(
      anyNode("server-1"),
      anyNode("server-2"),
      jobs,
      fc.constantFrom("beside" as const, "in-place" as const, "rehearse" as const),
      fc.constantFrom("server-1", "server-2"),
      (one, two, known, mode, target) => {
        const planned = planRestore(facts({ nodes: [one, two], jobs: known }), request({ mode, target }));
        if ("problems" in planned)
          return planned.problems.length > 0 && planned.problems.every(({ what, fix }) => what !== "" && fix !== "");
        const steps = planned.plan.steps;
        const order = steps.map(({ kind }) => kind);
        const stop = steps.find((step) => step.kind === "stop-jobs");
        const start = steps.find((step) => step.kind === "start-jobs");
        expect(order.includes("swap")).toBe(mode === "in-place");
        expect(order.includes("remove")).toBe(mode === "rehearse");
        if (order.includes("fetch"))
          expect(order.slice(-order.length + order.indexOf("fetch")).slice(0, 6)).toEqual(BESIDE);
        if (stop?.kind === "stop-jobs")
          expect(start?.kind === "start-jobs" ? start.jobs : []).toEqual(
            stop.jobs.filter((id) => !/api|worker/.test(id)).reverse(),
          );
        if (order.includes("swap")) expect(order.indexOf("prove-idle")).toBe(order.indexOf("swap") - 1);
        return true;
      },
    ),
    { numRuns: 300 },
  );
});
