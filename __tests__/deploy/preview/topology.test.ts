import { production } from "../../../environments/example";
import { buildTopologyGraph, renderTopologySvg } from "../../../scripts/deploy/preview/topology";
import { modelOf } from "./support/platform";

const model = modelOf(production);

test("the topology diagram has a node for every job and external party, and edges for request and data flows but not for metrics", async () => {
  const { text } = await renderTopologySvg(model);
  expect(text.match(/class="node /g)).toHaveLength(model.parties.length);
  const { edges } = buildTopologyGraph(model);
  expect(text.match(/class="edge"/g)).toHaveLength(edges!.length);
  expect(edges).toContainEqual({ tail: "users", head: "gvfx-gateway" });
  expect(edges).toContainEqual({ tail: "gvfx-convex", head: "gvfx-postgres" });
  expect(edges!.map(({ tail }) => tail)).not.toContain("gvfx-metrics");
});

test.each([
  ["gvfx-postgres", "server-1"],
  ["gvfx-backup-stream", "server-2"],
  ["gvfx-worker", "server-1, server-2"],
])("the topology diagram draws the job %s inside the box labelled with its nodes, %s", (job, nodes) => {
  const frames = buildTopologyGraph(model).subgraphs!.filter((frame) => frame.nodes!.some(({ name }) => name === job));
  expect(frames.map((frame) => frame.graphAttributes!.label)).toEqual([nodes]);
});
