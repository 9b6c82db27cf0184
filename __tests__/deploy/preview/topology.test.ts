import { production } from "../../../environments/example";
import { buildTopologyGraph, renderTopologySvg } from "../../../scripts/deploy/preview/topology";
import { modelOf } from "./support/platform";

const model = modelOf(production);

test("draws every participant and the flows of requests and data", async () => {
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
])("draws %s in the frame of %s", (job, nodes) => {
  const frames = buildTopologyGraph(model).subgraphs!.filter((frame) => frame.nodes!.some(({ name }) => name === job));
  expect(frames.map((frame) => frame.graphAttributes!.label)).toEqual([nodes]);
});
