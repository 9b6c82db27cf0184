/** Renders the preview as a self-contained HTML page. */
import type { PlatformModel } from "./model";
import { renderHtmlDocument } from "./page/document";
import { html } from "./page/html";
import { renderOverview, renderPreviewSections } from "./page/sections";
import { PREVIEW_PAGE_CSS } from "./page/style";
import { renderTopologySvg } from "./topology";

export async function renderPreviewPage(model: PlatformModel): Promise<string> {
  return renderHtmlDocument({
    title: `${model.environment}: tv-goldviewfx platform`,
    style: PREVIEW_PAGE_CSS,
    header: html`<header>
<p class="eyebrow">tv-goldviewfx platform, as it would be deployed</p>
<h1>${model.environment}</h1>
${renderOverview(model)}
</header>`,
    sections: renderPreviewSections(model, await renderTopologySvg(model)),
  });
}
