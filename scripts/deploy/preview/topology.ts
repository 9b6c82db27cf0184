/** Draws the platform's topology with Graphviz: jobs grouped by the nodes that may run them, and the flows between them. */
import type { Graph } from "@viz-js/viz" with { "resolution-mode": "import" };
import { groupBy } from "../../command/collections";
import type { PlatformModel } from "./model";
import { html, rawHtml, type Html } from "./page/html";

/** Graphviz cannot measure the reader's fonts, but all monospaced fonts have about the same width. */
const FONT = { fontname: "Courier", fontsize: 12 };

export function buildTopologyGraph({ parties, jobs, flows }: PlatformModel): Graph {
  const drawn = new Set(parties.map(({ id }) => id));
  return {
    name: "Topology",
    graphAttributes: { ...FONT, rankdir: "LR", bgcolor: "transparent", nodesep: 0.15, ranksep: 0.45 },
    nodeAttributes: { ...FONT, shape: "box", style: "rounded" },
    edgeAttributes: { arrowsize: 0.6 },
    nodes: parties.map(({ id, kind, label, detail }) => ({
      name: id,
      attributes: { label: `${label}\n${detail}`, class: kind },
    })),
    subgraphs: [...groupBy(jobs, ({ nodes }) => nodes.join(", "))].map(([label, placed]) => ({
      name: `cluster ${label}`,
      graphAttributes: { label, style: "rounded" },
      nodes: placed.map(({ id }) => ({ name: id })),
    })),
    edges: flows
      .filter(({ from, to }) => drawn.has(from) && drawn.has(to))
      .map(({ from, to }) => ({ tail: from, head: to })),
  };
}

export async function renderTopologySvg(model: PlatformModel): Promise<Html> {
  const graphviz = await (await import("@viz-js/viz")).instance();
  const svg = graphviz.renderString(buildTopologyGraph(model), { format: "svg_inline" });
  // Graphviz has escaped the labels.
  return html`<div class="table topology" role="img" aria-label="The jobs and flows that the tables below list">${rawHtml(svg)}</div>`;
}
