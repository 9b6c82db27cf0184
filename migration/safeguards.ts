/** Checks that the safeguards which the data move and the cutover require are in effect, unless they are declined. */
import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { BACKUP_STATUS_VARIABLE, type BackupStatus } from "../contracts/backup";
import { JOBS } from "../contracts/services";
import {
  describeMissingSafeguard,
  listUndecidedSafeguards,
  SAFEGUARDS,
  type MissingSafeguard,
  type SafeguardId,
} from "../environments/safeguards";
import type { Environment } from "../environments/schema";
import { parsePastTime } from "../runtime/shared/clock-skew";
import { errorMessage, formatDuration } from "../scripts/command/format";
import { gvfxInvocation } from "../scripts/command/invocation";
import { parseJson } from "../scripts/command/json";
import { listMigrationRecordPaths } from "../scripts/keys/kit/files";
import { CUTOVER_LEDGER_ITEM, formatRecoveryKitCreateCommand, readRecoveryKitStatus } from "../scripts/keys/kit/status";
import type { Connection } from "../scripts/systems/connection";
import { readOpenAlertsAndSilences } from "../scripts/systems/guardian";
import { NomadClient } from "../scripts/systems/nomad/client";
import { readJobTemplate } from "./systems/job-template";
import { findStoredSecret } from "../scripts/systems/secrets";

export type GuardedProcedure = "move" | "cutover";

/** Why a configured safeguard is not in effect. */
type Gap = readonly [what: string, fix: string];
type Check = (connection: Connection, procedure: GuardedProcedure) => Promise<Gap | undefined>;

const CREDENTIALS_FIX =
  "check that the cluster is reachable, that the cutover stack is deployed, and that NOMAD_TOKEN is unset or the " +
  "cutover operator's; with Vault, VAULT_TOKEN must read every secret";
const GUARDIAN_TIMEOUT_MS = 20_000;

/** The kit comes last, because each of the other fixes outdates it. */
const CHECKS: readonly (readonly [SafeguardId, Check])[] = [
  ["offSiteBackup", checkOffSiteBackup],
  ["deadManSwitch", checkDeadManSwitch],
  ["recoveryKit", checkRecoveryKit],
];

/** Lists every safeguard that the procedure lacks. One that cannot be checked counts as missing. Changes nothing. */
export async function findMissingSafeguards(
  connection: Connection,
  procedure: GuardedProcedure,
): Promise<MissingSafeguard[]> {
  const { env } = connection;
  const undecided = listUndecidedSafeguards(env);
  const failed = await Promise.all(
    CHECKS.filter(([id]) => env.declined?.[id] === undefined && !undecided.some((other) => other.id === id)).map(
      async ([id, check]) => {
        const gap = await check(connection, procedure).catch((error: unknown): Gap =>
          describeFailedCheck(id, errorMessage(error)),
        );
        return gap ? [describeMissingSafeguard(id, ...gap)] : [];
      },
    ),
  );
  // After the move, orders still come from the legacy host's address.
  return [...undecided.filter(({ id }) => procedure === "cutover" || id !== "exchangeAllowlist"), ...failed.flat()];
}

export const formatMissingSafeguard = ({ what, fix }: MissingSafeguard): string => `${what}. Fix: ${fix}`;

function describeFailedCheck(id: SafeguardId, message: string): Gap {
  const [why, fix = CREDENTIALS_FIX] = message.split(/\.?\s+Fix: /);
  return [`the ${SAFEGUARDS[id].name} could not be checked (${why.split("\n")[0]})`, fix];
}

/** A recent copy shows that the bucket is deployed, that its key is stored, and that both work. */
async function checkOffSiteBackup({ env, nomad }: Connection): Promise<Gap | undefined> {
  const status: BackupStatus = (await new NomadClient(nomad("reader")).variable(BACKUP_STATUS_VARIABLE)) ?? {};
  const { interval, lateAfter } = env.dataPlane.backup;
  const age = Date.now() - parsePastTime(status.copied, Date.now());
  if (age <= lateAfter.milliseconds) return undefined;
  const gvfx = gvfxInvocation(env.name);
  const state = Number.isNaN(age) ? "has no recovery point yet" : `is ${formatDuration(age)} old`;
  return [
    `the off-site backup ${state}${status.warning ? ` (${status.warning})` : ""}`,
    `wait for the next backup, which runs every ${interval}. If none arrives, test the bucket and its key (${gvfx} doctor), and deploy`,
  ];
}

const guardianSettingsSchema = z.object({ alerts: z.object({ deadManUrl: z.unknown().optional() }) });

async function checkDeadManSwitch(connection: Connection): Promise<Gap | undefined> {
  const { name, alerts } = connection.env;
  const gvfx = gvfxInvocation(name);
  const secret = typeof alerts.deadManUrl === "object" ? alerts.deadManUrl.secret : undefined;
  if (secret && !(await findStoredSecret(connection, secret)))
    return [
      `the dead man's switch has no URL: ${secret} is not stored, or no token for the secret store is set`,
      `${gvfx} secrets put ${secret}`,
    ];
  const settings = await readJobTemplate(connection.nomad("reader"), JOBS.guardian, "local/settings.json");
  const deployed = guardianSettingsSchema.safeParse(parseJson(settings ?? "")).data?.alerts.deadManUrl;
  if (!isDeepStrictEqual(deployed, alerts.deadManUrl))
    return ["the dead man's switch is not deployed", `${gvfx} deploy`];
  const { pages } = await readOpenAlertsAndSilences(connection, AbortSignal.timeout(GUARDIAN_TIMEOUT_MS));
  return pages.some(({ id }) => id === "heartbeat")
    ? ["the dead man's switch does not accept the heartbeat", `correct its URL, and check it: ${gvfx} alerts test`]
    : undefined;
}

/**
 * Returns whether a change outdates the kit for a procedure. The procedure's own records do not, or each attempt would
 * need a new kit. The cutover does need the move's journal and legacy's baseline, which cannot be recreated.
 */
const outdatesKit = (item: string, procedure: GuardedProcedure, env: Environment): boolean =>
  item !== CUTOVER_LEDGER_ITEM && (procedure === "cutover" || !listMigrationRecordPaths(env).includes(item));

async function checkRecoveryKit(connection: Connection, procedure: GuardedProcedure): Promise<Gap | undefined> {
  const { env } = connection;
  const { state, changed, unchecked } = await readRecoveryKitStatus(connection);
  const fix = `after any other fix, ${formatRecoveryKitCreateCommand(env)}`;
  if (state === "missing") return ["no recovery kit was created or restored on this machine", fix];
  const outdated = changed.filter((item) => outdatesKit(item, procedure, env));
  if (outdated.length > 0) return [`the recovery kit is stale (changed since: ${outdated.join(", ")})`, fix];
  return unchecked ? [`the recovery kit could not be compared with its ${unchecked}`, CREDENTIALS_FIX] : undefined;
}
