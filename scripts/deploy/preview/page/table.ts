/** Renders an HTML table that narrow screens display as one card per row. */
import { html, type Html } from "./html";

/**
 * Renders a responsive HTML table.
 * @param name the table's CSS class
 * @param head the column titles. The first column contains the row headers.
 */
export function renderHtmlTable(
  name: string,
  head: readonly string[],
  rows: readonly (readonly (string | Html)[])[],
): Html {
  return html`<div class="table"><table class="${name}">
<thead><tr>${head.map((title) => html`<th scope="col">${title}</th>`)}</tr></thead>
<tbody>${rows.map(
    ([
      own,
      ...cells
    ]) => html`<tr><th scope="row">${own}</th>${cells.map((cell, index) => html`<td data-label="${head[index + 1]}"><div>${cell}</div></td>`)}</tr>
`,
  )}</tbody>
</table></div>`;
}
