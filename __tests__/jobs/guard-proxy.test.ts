/** The jobs whose programs cannot check Host and Origin. guard-proxy.programs.test.ts runs them. */
import { JOB_BUILDERS } from "../../constructs/jobs/catalog";
import { GUARD_CONFIG_PATH } from "../../constructs/jobs/guard-proxy";
import { environment, pinned } from "./support/example-environment";

test.each(["convex", "metrics", "rlService"] as const)("%s publishes only the guard proxy's ports", (key) => {
  const { tasks, ports } = JOB_BUILDERS[key](environment, pinned).group;
  const configs = tasks.flatMap(({ templates = [] }) => templates.filter((it) => it.destination === GUARD_CONFIG_PATH));
  const bound = configs.flatMap(({ data }) => [...data.matchAll(/^ +bind :(\d+)$/gm)].map(([, port]) => Number(port)));
  expect(ports.map(({ to }) => to)).toEqual(bound);
  // A release reads the app's image from the first task.
  expect(tasks.findIndex(({ hook }) => hook === "prestart")).toBe(tasks.length - 1);
});

test("a new frontend origin or another name for the second node does not restart Convex", () => {
  const changed = {
    ...environment,
    gateway: { allowedOrigins: ["https://trading.example.com"] },
    nodes: environment.nodes.map((node) =>
      node.name === environment.dataPlane.node ? node : { ...node, tailnetName: "spare.example.ts.net" },
    ),
  } as typeof environment;
  expect(JOB_BUILDERS.convex(changed, pinned)).toEqual(JOB_BUILDERS.convex(environment, pinned));
});
