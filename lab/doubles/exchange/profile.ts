/** Double of a TradingView profile page, marked up with the attributes that the app's parser selects. */
export const TRADINGVIEW_PROFILE_PATH = "/tradingview/profile";

/**
 * Returns the page's HTML. It has one idea, and a script adds nine, or ten for a caller with the cookie `sessionid`.
 * The ideas link back to this page, so that the app never contacts TradingView.
 */
export function renderTradingViewProfile(url: URL, nowMs: number, cookies: string | null): string {
  const renderIdea = (number: number): string => `<article>
<a data-qa-id="ui-lib-card-link-title" href="${url.origin}${TRADINGVIEW_PROFILE_PATH}${number > 1 ? `?idea=${number}` : ""}">Idea ${number} of the lab's double</a>
<a data-qa-id="ui-lib-card-link-paragraph">Gold moves sideways on day ${number}.</a>
<time datetime="${new Date(nowMs).toISOString()}"></time>
</article>`;
  const scripted = Array.from({ length: cookies?.includes("sessionid=") ? 10 : 9 }, (_, at) => renderIdea(at + 2));
  return `<!doctype html>
${renderIdea(1)}
<script>document.body.insertAdjacentHTML("beforeend", atob("${btoa(scripted.join(""))}"))</script>
`;
}
