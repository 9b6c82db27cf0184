/** Double of a TradingView profile page with one idea, marked up with the attributes that the app's parser selects. */
export const TRADINGVIEW_PROFILE_PATH = "/tradingview/profile";

/** Returns the profile page's HTML. The idea links back to this page, so that the app never contacts TradingView. */
export function renderTradingViewProfile(url: URL, nowMs: number): string {
  return `<!doctype html>
<article>
<a data-qa-id="ui-lib-card-link-title" href="${url.origin}${TRADINGVIEW_PROFILE_PATH}">An idea of the lab's double</a>
<a data-qa-id="ui-lib-card-link-paragraph">Gold moves sideways.</a>
<time datetime="${new Date(nowMs).toISOString()}"></time>
</article>
`;
}
