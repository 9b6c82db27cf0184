/** Renders the legend of the report's timelines. */
import { html, rawHtml, type Html } from "../../../scripts/deploy/preview/page/html";

const legendSwatch = (body: string): Html => rawHtml(`<svg width="34" height="18" aria-hidden="true">${body}</svg>`);

const LEGEND_ENTRIES: readonly (readonly [Html, string])[] = [
  [
    legendSwatch('<g class="lease"><rect class="ran" y="2" width="34" height="13"/></g>'),
    "a worker ran, numbered in start order; every second one is paler",
  ],
  [
    legendSwatch('<g class="plain"><rect class="ran" y="2" width="34" height="13"/></g>'),
    "the same under the plain policy",
  ],
  [legendSwatch('<rect class="overlap" x="1" y="2" width="32" height="14"/>'), "overlap: two workers ran at once"],
  [
    legendSwatch(
      '<g class="dimension gap"><line x1="2" x2="32" y1="9" y2="9"/><line x1="2" x2="2" y1="4" y2="14"/><line x1="32" x2="32" y1="4" y2="14"/></g>',
    ),
    "gap: no worker ran",
  ],
  [legendSwatch('<rect class="fault" width="34" height="18"/>'), "a fault was active"],
  [
    legendSwatch(
      '<rect class="phase standby" y="4" width="34" height="4"/><rect class="phase active" y="11" width="34" height="4"/>',
    ),
    "the lease, by its holder's log: stands by (pale), held while its worker ran (dark)",
  ],
  [
    legendSwatch('<rect class="phase between" y="7" width="34" height="4"/>'),
    "the lease: in transition, such as acquiring, draining, killing, releasing",
  ],
];

export function legendHtml(): Html {
  return html`<ul class="key">${LEGEND_ENTRIES.map(
    ([mark, text]) => html`<li>${mark}<span>${text}</span></li>
`,
  )}</ul>
<p>Seconds since the first fault or action. × fault, ▸ action, + undone, ○ seen by the drill. Hover over a bar or a line for its times.</p>`;
}
