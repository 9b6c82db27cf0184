/** A double of a TradingView profile page with one idea, by the attributes that the app's parser selects. */
export const PROFILE_PATH = "/tradingview/profile";

/** The idea links to this same page, so the app has no reason to call TradingView. */
export function profilePage(url: URL, nowMs: number): string {
  return `<!doctype html>
<article>
<a data-qa-id="ui-lib-card-link-title" href="${url.origin}${PROFILE_PATH}">An idea of the lab's double</a>
<a data-qa-id="ui-lib-card-link-paragraph">Gold moves sideways.</a>
<time datetime="${new Date(nowMs).toISOString()}"></time>
</article>
`;
}
