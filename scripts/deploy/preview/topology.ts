/** Draws the platform's topology with Graphviz: jobs grouped by the nodes that may run them, and the flows between them. */
import { instance, type Graph } from "@viz-js/viz";
import { groupBy } from "../../command/collections";
import { JOBS } from "../../../contracts/services";
import type { PlatformModel } from "./model";
import { html, rawHtml, type Html } from "./page/html";
import type { NetworkFlowEndpoint } from "./model/flows";

/** Monospaced, so that labels fit their boxes: Graphviz cannot measure the font that the browser will use. */
const FONT = { fontname: "Courier", fontsize: 12 };

/**
 * Topology nodes that are drawn without arrows. They connect to nearly every job, so their arrows would hide the
 * request and data flows.
 */
const WITHOUT_ARROWS: readonly string[] = ["operators", "nomad", "consul", "vault", JOBS.guardian, JOBS.metrics];

function formatLabel({ id, label, detail }: NetworkFlowEndpoint, jobs: PlatformModel["jobs"]): string {
  const job = jobs.find((it) => it.id === id);
  const ports = job?.ports.map(({ node, to }) => node ?? `any:${to}`).join(" ");
  return [label, detail, ports, job?.volume && "with a volume"].filter(Boolean).join("\n");
}

export function buildTopologyGraph({ parties, jobs, flows }: PlatformModel): Graph {
  const drawn = new Set(parties.map(({ id }) => id).filter((id) => !WITHOUT_ARROWS.includes(id)));
  return {
    name: "Topology",
    graphAttributes: { ...FONT, rankdir: "LR", bgcolor: "transparent", nodesep: 0.25, ranksep: 0.45 },
    nodeAttributes: { ...FONT, shape: "box", style: "rounded" },
    edgeAttributes: { arrowsize: 0.6 },
    nodes: parties.map((party) => ({
      name: party.id,
      attributes: { label: formatLabel(party, jobs), class: party.kind },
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
  const graphviz = await instance();
  const svg = graphviz.renderString(buildTopologyGraph(model), { format: "svg_inline" });
  // The SVG is safe to embed as raw HTML, because Graphviz has escaped the labels.
  return html`<div class="table topology" role="img" aria-label="The jobs and flows that the tables below list">${rawHtml(svg)}</div>`;
}
