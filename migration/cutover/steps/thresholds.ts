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
  proves: "the app does not pause its agent between two polls of a healthy feed",
  normal:
    "[four thresholds](../guides/app.md#the-agent) of each ingested pair are raised, unless you have stored one. A rollback keeps them",
  checkCommands: [commands.status],
  otherwise: ["Set them on the frontend's page `/rl-data-sources`.", commands.run],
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
          "check them on the frontend's page /rl-data-sources",
        )
      : passedOutcome(`${unset.length} set, ${before.length - unset.length} kept`);
  },
});
