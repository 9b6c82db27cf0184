/** The step that sets the app's freshness thresholds. */
import { failedOutcome, passedOutcome } from "../../../scripts/command/outcome";
import { describeThresholds } from "../../systems/thresholds";
import type { CutoverClients } from "../clients";
import type { CutoverSettings } from "../settings";
import type { CutoverStepDefinition } from "../step";

const NO_AGENT = "the app has no agent without TIMESCALE_RL_OPS_ENABLED, so nothing is set";

export const buildThresholdsStep = ({ commands }: CutoverSettings): CutoverStepDefinition<CutoverClients> => ({
  id: "thresholds",
  kind: "change",
  upkeep: true,
  title: "the app's freshness thresholds are set",
  normal:
    "Each pair's [four thresholds](../guides/app.md#freshness-thresholds) are raised, unless you have stored your own",
  checkCommands: [commands.status],
  otherwise: "set them through the app's API",
  acceptable: true,
  async preview(clients) {
    const { thresholds } = clients();
    return thresholds ? describeThresholds(await thresholds.read()) : [NO_AGENT];
  },
  async perform({ clients: { thresholds }, say }) {
    if (!thresholds) return passedOutcome(NO_AGENT);
    const before = await thresholds.read();
    for (const line of describeThresholds(before)) say(line);
    const unset = before.filter(({ state }) => state === "default");
    await thresholds.store(unset);
    const after = await thresholds.read();
    const ignored = unset.filter(({ pair, source, wantedSeconds }) =>
      after.some((feed) => feed.pair === pair && feed.source === source && feed.seconds !== wantedSeconds),
    );
    return ignored.length > 0
      ? failedOutcome(
          `the app does not report the new values: ${describeThresholds(ignored).join("; ")}`,
          "set them through the app's API: see docs/guides/app.md#freshness-thresholds",
        )
      : passedOutcome(`${unset.length} set, ${before.length - unset.length} kept`);
  },
});
