/** `gvfx status`: is all well, and if not, what helps? For every environment. */
import { setTimeout as pause } from "node:timers/promises";
import { Command, Option } from "commander";
import { Duration } from "../../../contracts/units";
import type { Environment } from "../../../environments/schema";
import { framed, jsonText, type Surroundings } from "../../command/frame";
import { STATUS } from "../../command/status";
import { duration } from "../../command/options";
import type { Door } from "../../systems/door";
import { NomadApi } from "../../systems/nomad/api";
import { nomadPast, type NomadPast } from "../../systems/nomad/past";
import { happenings } from "../history/happenings";
import { historyText } from "../history/text";
import { told } from "../history/told";
import { claimsText } from "./claims";
import { platformStatus, type PlatformStatus } from "./status";
import { alarmText, clusterText, jobsText, momentsText, verdictText } from "./text";

/** Between two looks of `--watch`: a look takes one to two seconds. */
const AGAIN_AFTER = Duration.seconds(5);
const CLEAR = "\u001b[H\u001b[2J";

export interface StatusSurroundings extends Surroundings {
  /** Whether each look takes the place of the one before. @default at a terminal */
  readonly terminal?: boolean;
  /** @default by the environment's own door */
  readonly look?: (door: Door) => Promise<PlatformStatus>;
  /** @default by the environment's own door */
  readonly past?: (door: Door) => Promise<NomadPast>;
  /** @default by the environment's own door */
  readonly told?: typeof told;
}

export function statusCommand(environment: () => Environment, surroundings: StatusSurroundings = {}): Command {
  const { terminal = process.stdout.isTTY, look = platformStatus } = surroundings;
  const { past = (door: Door) => nomadPast(new NomadApi(door.nomad("reader"))) } = surroundings;
  const { told: alsoTold = told } = surroundings;
  return new Command("status")
    .description(
      "whether all is well: quorum, jobs, the one worker, claims, feeds, backup, certificates; and what helps if not",
    )
    .option("--watch", "go on looking until Ctrl-C", false)
    .addOption(
      new Option("--since <time>", "what happened instead, for example in the last 6h: Nomad knows three days")
        .argParser(duration)
        .conflicts("watch"),
    )
    .option("--json", "print it as JSON", false)
    .addHelpText(
      "after",
      `
Changes nothing. NOMAD_TOKEN (the reader's suffices) shows jobs and the newest backup, CONSUL_HTTP_TOKEN (the cutover operator's) the worker's lease and the claims, VAULT_TOKEN the feeds' ages, SSH to the legacy host (until legacy.retired) a worker without the lease; the lab needs none of them.
Consul's quorum is checked by its leader; the health of each server needs a token with operator:read.
Exit status: 0 when all is well (or was told what happened), 1 when not, 3 when no problem was found but something could not be checked.`,
    )
    .action(
      framed(environment, surroundings, { interrupt: {} })(
        async (
          { env, door, write, json, signal },
          { watch, since: length }: { readonly watch: boolean; readonly since?: Duration },
        ) => {
          if (length) {
            const now = new Date();
            const since = new Date(now.getTime() - length.milliseconds);
            const [byNomad, others] = await Promise.all([past(door), alsoTold(door, since.getTime(), now.getTime())]);
            const found = [...happenings(byNomad, since.getTime(), now.getTime()), ...others.happenings].sort(
              (a, b) => a.at - b.at,
            );
            write(
              json
                ? jsonText({ since, now, happenings: found, missing: others.missing })
                : historyText(env, found, since, now, others.missing),
            );
            return STATUS.well;
          }
          for (;;) {
            const status = await look(door);
            write(`${watch && terminal ? CLEAR : ""}${json ? jsonText(status) : statusText(status)}`);
            if (watch) await pause(AGAIN_AFTER.milliseconds, undefined, { signal }).catch(() => undefined);
            if (watch && !signal.aborted) continue;
            return status.problems.length > 0
              ? STATUS.notWell
              : status.unasked.length > 0
                ? STATUS.inconclusive
                : STATUS.well;
          }
        },
      ),
    );
}

export function statusText(status: PlatformStatus): string {
  const { environment, at, jobs, ages, ends, problems, unasked, vaultName } = status;
  return [
    ...alarmText(status),
    `${environment}, ${at.toISOString().slice(0, 19).replace("T", " ")} UTC`,
    "",
    ...clusterText(status, vaultName),
    ...claimsText(status.claims),
    ...jobsText(jobs),
    ...momentsText(ages, ends, at),
    ...(unasked.length === 0 ? [] : ["", "Not asked", ...unasked.map((why) => `  ${why}`)]),
    "",
    ...(problems.length === 0 && unasked.length > 0
      ? ["Inconclusive: no problem was found, but not everything could be checked."]
      : verdictText(problems)),
  ].join("\n");
}
