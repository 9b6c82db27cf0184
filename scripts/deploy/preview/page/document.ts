/** Renders a self-contained HTML document. It has no scripts or external resources, so it can be shared and printed. */
import { html, type Html } from "./html";

export interface HtmlPageSection {
  /** The section's HTML id, which the navigation links to. */
  readonly id: string;
  readonly title: string;
  readonly body: Html;
}

interface DocumentProps {
  readonly title: string;
  readonly style: Html;
  /** Content shown above the navigation links. */
  readonly header: Html;
  readonly sections: readonly HtmlPageSection[];
}

/** Returns the complete HTML document. */
export function renderHtmlDocument({ title, style, header, sections }: DocumentProps): string {
  return html`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>${title}</title>
<style>${style}</style>
</head>
<body>
${header}
<nav aria-label="Sections"><div>${sections.map(({ id, title: name }) => html`<a href="#${id}">${name}</a>`)}</div></nav>
<main>
${sections.map(
  ({ id, title: name, body }) => html`<section id="${id}"><h2>${name}</h2>
${body}
</section>
`,
)}
</main>
</body>
</html>
`.toString();
}
