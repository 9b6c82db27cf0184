/** Renders the sections of the preview page, from the same model as the terminal output. */
import type { PlatformModel } from "../model";
import type { StackModel } from "../model/stacks";
import {
  summarizeStack,
  mergeCrossStackReferences,
  buildOverviewLines,
  joinWithAnd,
  findSharedJobSettings,
} from "../descriptions";
import { pluralize } from "../../../command/format";
import type { HtmlPageSection } from "./document";
import { html, rawHtml, type Html } from "./html";
import { renderHtmlTable } from "./table";

export function renderPreviewSections(model: PlatformModel, topology: Html): HtmlPageSection[] {
  return [
    { id: "topology", title: "Topology", body: renderTopologySection(model, topology) },
    { id: "stacks", title: "Stacks", body: renderStacksSection(model) },
    { id: "jobs", title: "Jobs", body: renderJobsSection(model) },
    { id: "access", title: "Access", body: renderAccessSection(model) },
    { id: "secrets", title: "Secrets", body: renderSecretsSection(model) },
    { id: "images", title: "Images", body: renderImagesSection(model) },
    { id: "rules", title: "Rules", body: renderGuardrailsSection(model) },
  ];
}

export function renderOverview(model: PlatformModel): Html {
  return html`<dl class="digest">${buildOverviewLines(model).map(({ about, text, attention }) => {
    const kind = rawHtml(attention ? ' class="attention"' : "");
    return html`<dt${kind}>${about}</dt><dd${kind}>${text}</dd>
`;
  })}</dl>`;
}

function renderTopologySection(model: PlatformModel, topology: Html): Html {
  const names = new Map(model.parties.map(({ id, label }) => [id, label]));
  const rows = model.flows.map(({ from, to, ports, what }) => [
    names.get(from) ?? from,
    names.get(to) ?? to,
    renderCode(ports.length ? ports.join(" ") : "any"),
    what,
  ]);
  return html`<figure>
${topology}
<figcaption>A frame names the nodes that may run its jobs. Arrows run from caller to callee; \
the table of flows adds control and monitoring. “any” is a dynamic port; \
every port is open on the tailnet only.</figcaption>
</figure>
${renderHtmlTable(
  "nodes",
  ["node", "address", "runs", "machine"],
  model.nodes.map(({ name, address, runs, machine }) => [
    name,
    address ? renderCode(address) : "known after apply",
    runs,
    machine,
  ]),
)}
<details><summary>As a table: ${pluralize(model.flows.length, "flow")}</summary>${renderHtmlTable("flows", ["from", "to", "port", "how"], rows)}</details>`;
}

function renderStacksSection(model: PlatformModel): Html {
  const crossings = mergeCrossStackReferences(model);
  return html`<p>Deployed in this order; each waits for the one before it.</p>
<ol class="stacks">${model.stacks.map(stackCard)}</ol>
<h3 class="above-table">Cross-stack references</h3>
${
  crossings.length
    ? renderHtmlTable(
        "crossings",
        ["from", "to", "value", "for"],
        crossings.map(({ from, to, value, usedBy }) => [from, joinWithAnd(to), renderCode(value), joinWithAnd(usedBy)]),
      )
    : html`<p>None: every value is known at synth.</p>`
}`;
}

function stackCard(stack: StackModel, index: number): Html {
  const { id, constructs } = stack;
  return html`<li><h3><span class="order">${index + 1}</span>${id}</h3><p>${summarizeStack(stack)}</p>
<dl class="constructs">${constructs.map(
    (
      construct,
    ) => html`<div><dt>${construct.id}</dt><dd class="mono">${construct.types.map(({ type, count }) => html`<span>${count === 1 ? type : `${count} ${type}`}</span> `)}</dd></div>
`,
  )}</dl></li>
`;
}

function renderJobsSection(model: PlatformModel): Html {
  const shared = findSharedJobSettings(model);
  const rows = model.jobs.map((job) => [
    html`${job.id}<small>stack ${job.stack}</small>`,
    job.copies,
    html`${job.placement}<small>${job.resources}${job.kept ? ", protected" : ""}</small>`,
    html`${job.health.map((check) => html`<div>${renderCode(check)}</div>`)}\
${shared.checkedEvery || !job.checkedEvery ? rawHtml("") : html`<small>every ${job.checkedEvery}</small>`}`,
    html`${job.update}<small>${shared.updateLimit || !job.updateLimit ? "" : `${job.updateLimit}; `}on failure ${job.failure}</small>`,
    html`<small>${job.why}</small>`,
  ]);
  const table = renderHtmlTable("jobs", ["job", "count", "placement", "health", "update", "why"], rows);
  return html`<p>Count, placement, health check and update strategy of each job. ${shared.sentence}</p>${table}`;
}

function renderAccessSection({ access: model }: PlatformModel): Html {
  if (!model.enabled) return html`<p>No tailnet policy: ${model.reason}.</p>`;
  const rows = model.grants.map(({ from, to, ports, via, purpose }) => [
    renderCodeLines(from),
    renderCodeLines(to),
    html`${renderCode(ports)}${via.length ? html`<small>via ${via.join(" ")}</small>` : rawHtml("")}`,
    purpose,
  ]);
  return html`<p>Access rules of tailnet ${model.tailnet}. Everything else is denied; ${pluralize(model.tests, "test")} in the policy verify that.</p>
<dl class="names">${[
    ...model.groups.map(({ name, members }) => [name, members]),
    ...model.devices.map(({ name, tags }) => [name, tags]),
  ].map(
    ([name, is]) => html`<dt>${name}</dt><dd class="mono">${joinWithAnd(is as readonly string[])}</dd>
`,
  )}</dl>
${renderHtmlTable("grants", ["from", "to", "ports", "why"], rows)}`;
}

function renderSecretsSection({ secrets: paths, secretStore }: PlatformModel): Html {
  const rows = paths.map(({ path, mustExist, readers, fields }) => [
    html`${renderCode(path)}${mustExist && !fields.some((f) => f.required) ? html`<small>the path must exist, even if it is empty</small>` : ""}`,
    html`${fields.map(
      ({ field, origin, required, purpose }) => html`<div class="field">${renderCode(field)}<small>\
${required ? "required" : "optional"}, ${origin}${purpose.includes(field) ? "" : `: ${purpose}`}</small></div>`,
    )}`,
    readers.length ? readers.join(", ") : "operators only",
  ]);
  const table = renderHtmlTable("secrets", ["path", "fields", "read by"], rows);
  return html`<p>Secrets and their paths in ${secretStore}. The first deploy creates the generated and derived ones, and prompts for the operator's.</p>${table}`;
}

function renderImagesSection(model: PlatformModel): Html {
  const rows = model.images.map(({ repository, digest: pinned, tag, jobs: users }) => [
    renderCode(repository),
    pinned ? html`<span class="state">pinned</span>` : html`<span class="state attention">no digest</span>`,
    pinned ? renderCode(pinned) : tag ? `to be resolved from ${tag}` : "to be built and pushed",
    users.join(", "),
  ]);
  const consequence = model.requireImageDigests
    ? "Pushing the app's images pins them, and the first deploy pins the others. Later deploys refuse an unpinned image."
    : "This environment deploys images without a digest, too.";
  return html`<p>Digests are kept in images.lock.json. ${consequence}</p>${renderHtmlTable("images", ["image", "state", "digest", "run by"], rows)}`;
}

function renderGuardrailsSection(model: PlatformModel): Html {
  return html`<p>${pluralize(model.rules.length, "guardrail")} passed for ${pluralize(model.jobs.length, "job")}${model.waivers.length > 0 ? ", except as waived above" : ""}. A violation fails the synth, so it cannot be deployed.</p>
<ul class="rules">${model.rules.map(
    ({ rule }) => html`<li>${renderBackticksAsCode(rule)}</li>
`,
  )}</ul>`;
}

function renderCode(text: string): Html {
  return html`<code>${text}</code>`;
}

function renderCodeLines(texts: readonly string[]): Html {
  return html`${texts.map((text) => html`<div>${renderCode(text)}</div>`)}`;
}

/** Renders text as HTML, with each part between backticks as a `<code>` element. */
function renderBackticksAsCode(text: string): Html {
  return html`${text.split("`").map((part, index) => (index % 2 === 0 ? part : renderCode(part)))}`;
}
