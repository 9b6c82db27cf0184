/** `gvfx alerts silence`: silences an alert for a time, ends a silence, or lists the silences. */
import { Command, Option } from "commander";
import { outageSettings } from "../../../constructs/jobs/guardian-outages";
import { quoteIfNeeded } from "../../../contracts/shell";
import { Duration } from "../../../contracts/units";
import type { Environment } from "../../../environments/schema";
import type { OpenPage } from "../../../runtime/guardian/paging/conditions";
import {
  isSilenceActive,
  LONGEST_SILENCE_MS,
  type OpenPagesResponse,
  type Silence,
} from "../../../runtime/guardian/paging/silences";
import { UserError } from "../../command/errors";
import { EXIT_CODE } from "../../command/exit-codes";
import { formatTable } from "../../command/format";
import { gvfxInvocation } from "../../command/invocation";
import type { CommandIo } from "../../command/io";
import { parseDuration } from "../../command/options";
import { pollUntil } from "../../command/poll";
import { declareModes } from "../../command/modes";
import { createCommandActionFactory, type CommandContext } from "../../systems/command-context";
import type { Connection } from "../../systems/connection";
import { formatAlertSilenceExpiry } from "../status/pages";
import { readOpenAlertsAndSilences, readSilences, updateSilences } from "../../systems/guardian";

const LONGEST_SILENCE = Duration.ms(LONGEST_SILENCE_MS);
/** Time allowed for the guardian (the alerting job) to confirm a changed silence. It reads the silences every 4 s. */
const CONFIRM_WITHIN = Duration.seconds(15);

export interface SilenceDependencies extends CommandIo {
  /** Reads the firing alerts and the silences. @default queries the running guardian (the alerting job) */
  readonly readPages?: (connection: Connection) => Promise<OpenPagesResponse>;
  /** Access to the Nomad cluster that stores the silences. @default the environment's cluster */
  readonly store?: Pick<Connection, "nomad">;
  readonly confirmWithin?: Duration;
}

interface SilenceOptions {
  readonly for?: Duration;
  readonly end: boolean;
}

export function silenceCommand(environment: () => Environment, io: SilenceDependencies = {}): Command {
  return declareModes(new Command("silence"), {
    "<id> --end [--json]": "writes",
    "<id> [--for --json]": "writes",
    "[--json]": "reads",
  })
    .description("silence a page for a time, end a silence, or list the silences")
    .argument("[id]", "a page's id, as status shows it, or node:NAME; omit it to list the silences")
    .addOption(
      new Option("--for <duration>", `how long, up to ${LONGEST_SILENCE}; for example 4h`).argParser(parseDuration),
    )
    .addOption(new Option("--end", "end the silence now").default(false))
    .option("--json", "print the result as JSON", false)
    .addHelpText(
      "after",
      `
A new or worse condition of the page still pages, and status stays unhealthy. The silence ends early once its fault has recovered.
Only an outage or a node can be silenced before it pages. Such a silence holds until it expires.
Needs the operator's NOMAD_TOKEN; the reader token is enough for the list.
Exit status: 0 when done, 1 when refused, 2 when it could not run, 3 when the change is stored but the guardian has not confirmed it.`,
    )
    .action(
      createCommandActionFactory(
        environment,
        io,
      )(async (context, id: string | undefined, options: SilenceOptions) => {
        if (id !== undefined) return changeSilence(context, io, id, options);
        return listSilences(context, io);
      }),
    );
}

/** Lists the silences that the guardian applies. Only it knows which have ended with their faults. */
async function listSilences(
  { connection, printResult }: CommandContext,
  { readPages = readOpenAlertsAndSilences, store = connection }: SilenceDependencies,
): Promise<number> {
  const [stored, applied] = await Promise.all([
    readSilences(store),
    readPages(connection).then(
      (response) => response.silences,
      (error: Error) => error,
    ),
  ]);
  const silences = applied instanceof Error ? stored.filter((it) => isSilenceActive(it, Date.now())) : applied;
  const lines = formatTable(silences.map(({ id, until }) => [id, `until ${formatAlertSilenceExpiry(until)}`]));
  if (applied instanceof Error)
    lines.push(`Some may have ended with their faults. The guardian could not be asked: ${applied.message}`);
  printResult({ silences }, silences.length > 0 ? lines.join("\n") : "No page is silenced.");
  return EXIT_CODE.ok;
}

/** Returns the ids of the alerts that can be silenced before they fire, as a map from short or full id to full id. */
function listPlannableIds(env: Environment): Map<string, string> {
  const outages = [
    "consul",
    "nomad",
    "worker",
    "data",
    "kill-switch",
    ...outageSettings(env).endpoints.map(({ id }) => id),
  ];
  const witness = `measured:NodeAway:${env.witness.name}`;
  const ids: [string, string][] = [
    ...outages.map((id): [string, string] => [id, `outage:${id}`]),
    [`node:${env.witness.name}`, witness],
  ];
  return new Map(
    ids.flatMap(([short, full]): [string, string][] => [
      [short, full],
      [full, full],
    ]),
  );
}

async function changeSilence(
  { env, connection, printResult }: CommandContext,
  { readPages = readOpenAlertsAndSilences, store = connection, confirmWithin = CONFIRM_WITHIN }: SilenceDependencies,
  given: string,
  { for: duration, end }: SilenceOptions,
): Promise<number> {
  const gvfx = gvfxInvocation(env.name);
  const plannable = listPlannableIds(env).get(given);
  const id = plannable ?? given;
  let silence: Silence | undefined;
  if (!end) {
    if (!duration || duration.milliseconds <= 0 || duration.milliseconds > LONGEST_SILENCE.milliseconds)
      throw new UserError(
        `A silence needs a duration of at most ${LONGEST_SILENCE}, so that the alert is not forgotten.\nFix: ${gvfx} alerts silence ${quoteIfNeeded(given)} --for 4h`,
      );
    const conditions = plannable
      ? { [id]: { severity: "critical", level: 0 } as const }
      : findOpenPage((await readPages(connection)).pages, id, env).conditions;
    const durationMs = duration.milliseconds;
    silence = { id, until: new Date(Date.now() + durationMs).toISOString(), durationMs, conditions };
  }
  const hasChanged = await updateSilences(store, (stored) => {
    const current = stored.filter((it) => isSilenceActive(it, Date.now()));
    if (end && !current.some((it) => it.id === id)) return undefined;
    return [...current.filter((it) => it.id !== id), ...(silence ? [silence] : [])];
  });
  if (!hasChanged)
    throw new UserError(
      `${id} is not silenced, so nothing was changed.\nFix: list the silences with ${gvfx} alerts silence`,
    );

  const findObstacle = (): Promise<string | undefined> =>
    readPages(connection).then(
      ({ silences }) =>
        silences.find((it) => it.id === id)?.until === silence?.until ? undefined : "it has not read the change",
      ({ message }: Error) => message,
    );
  const obstacle = await pollUntil(findObstacle, (it) => !it, { ms: confirmWithin.milliseconds, everyMs: 1_000 });
  const done = silence
    ? `${id} is silenced until ${formatAlertSilenceExpiry(silence.until)}. A new or worse condition still pages.`
    : `The silence of ${id} has ended.`;
  const unconfirmed = `The change to the silence is stored, but the guardian (the alerting job) has not confirmed it: ${obstacle}\nFix: ${gvfx} deploy foundation cutover`;
  printResult({ id, until: silence?.until ?? null, isConfirmed: !obstacle }, obstacle ? unconfirmed : done);
  return obstacle ? EXIT_CODE.inconclusive : EXIT_CODE.ok;
}

function findOpenPage(pages: readonly OpenPage[], id: string, { nodes, witness }: Environment): OpenPage {
  const page = pages.find((it) => it.id === id);
  if (page) return page;
  const ids = [...pages.map((it) => quoteIfNeeded(it.id)), ...[...nodes, witness].map(({ name }) => `node:${name}`)];
  throw new UserError(`No open alert has the id ${id}, so nothing was silenced.\nFix: use one of ${ids.join(", ")}`);
}
