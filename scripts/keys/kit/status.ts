/**
 * Checks whether the newest recovery kit is still current, using digests saved on the machine that created or restored
 * it.
 */
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { z } from "zod";
import { secretVariables } from "../../../constructs/access/secret-rights";
import { getSecretVariablePath } from "../../../contracts/secrets";
import { readText } from "../../../contracts/text-file";
import { GUARDIAN_LEDGER_PATH_PREFIX } from "../../../contracts/variables";
import type { Environment } from "../../../environments/schema";
import { errorMessage } from "../../command/format";
import { gvfxInvocation } from "../../command/invocation";
import { parseJson } from "../../command/json";
import type { Connection } from "../../systems/connection";
import { NomadVariablesClient } from "../../systems/nomad/variables";
import { replaceFile } from "../../systems/replace-file";
import { SecretAccessDenied } from "../../systems/secret-store";
import type { RecoveryKit, RecoveryKitSecrets } from "./archive";
import { listCutoverLedgerPaths } from "./cutover";
import { isTerraformStatePath, parseTerraformState, readFilesForRecoveryKit } from "./files";
import { readSecrets } from "./secrets";

export interface RecoveryKitFreshness {
  /** Freshness of the kit. "unknown" means that no change was found, but something could not be compared. */
  readonly state: "current" | "stale" | "missing" | "unknown";
  readonly createdAt?: string;
  /**
   * The items that have changed since the recovery kit was created: file paths, "secrets", or "cutover ledger" (the
   * cutover's event log).
   */
  readonly changed: readonly string[];
  readonly unchecked?: string;
  /** One-line summary for the operator. */
  readonly text: string;
  /** The command that creates a new kit. Set if the kit is stale, or missing and not declined. */
  readonly fix?: string;
}

export const CUTOVER_LEDGER_ITEM = "cutover ledger";

const recordSchema = z.object({
  createdAt: z.iso.datetime(),
  files: z.record(z.string(), z.string()),
  secrets: z.string(),
  ledger: z.string(),
});
type KitRecord = z.infer<typeof recordSchema>;

const recordFile = (environment: string): string => join(".gvfx", environment, "kit.json");
const sha256 = (content: Buffer | string): string => createHash("sha256").update(content).digest("hex");

/**
 * Hashes each file. A Terraform state's serial is excluded, because an apply that changes nothing may still increment
 * it.
 */
function digestFiles(files: RecoveryKit["files"]): KitRecord["files"] {
  return Object.fromEntries(
    [...files].map(([path, content]) => {
      const state = isTerraformStatePath(path) ? parseTerraformState(content) : undefined;
      return [path, sha256(state ? JSON.stringify([state.lineage, state.resources, state.outputs]) : content)];
    }),
  );
}

/**
 * Hashes all secrets into one digest. Because the input includes random keys, the digest cannot be used to guess a weak
 * secret.
 */
function digestSecrets(secrets: RecoveryKitSecrets): string {
  const fields = Object.entries(secrets).flatMap(([path, values]) =>
    Object.entries(values).map((field) => JSON.stringify([path, ...field])),
  );
  return sha256(fields.sort().join());
}

/**
 * Hashes the paths of the cutover's event log (ledger) entries. Entries written by the guardian (the monitoring job)
 * are excluded, so that they do not make the recovery kit stale.
 */
const digestLedger = (paths: readonly string[]): string =>
  sha256(
    paths
      .filter((path) => !path.startsWith(`${GUARDIAN_LEDGER_PATH_PREFIX}/`))
      .sort()
      .join(),
  );

function readRecord(environment: string): KitRecord | undefined {
  const file = recordFile(environment);
  return existsSync(file) ? recordSchema.safeParse(parseJson(readText(file))).data : undefined;
}

const listChangedFiles = (before: KitRecord["files"], now: KitRecord["files"]): string[] =>
  Object.keys({ ...before, ...now }).filter((path) => now[path] !== before[path]);

/** Lists the local files that differ from the newest kit's. Returns undefined if this machine knows no kit. */
export function listFilesChangedSinceKit(env: Environment): string[] | undefined {
  const record = readRecord(env.name);
  return record && listChangedFiles(record.files, digestFiles(readFilesForRecoveryKit(env)));
}

/** Saves a kit's digests on this machine, unless those of a newer kit are already saved. */
export function saveRecoveryKitDigests({ environment, createdAt, files, secrets, cutover }: RecoveryKit): void {
  if ((readRecord(environment)?.createdAt ?? "") > createdAt) return;
  const record: KitRecord = {
    createdAt,
    files: digestFiles(files),
    secrets: digestSecrets(secrets),
    ledger: digestLedger(Object.keys(cutover.ledger)),
  };
  replaceFile(recordFile(environment), `${JSON.stringify(record, null, 2)}\n`, { secret: true });
}

export const formatRecoveryKitCreateCommand = ({ name }: Pick<Environment, "name">): string =>
  `${gvfxInvocation(name)} kit create FILE`;

/** Compares the secrets' values, or the times of their last writes if the token may only list them. */
async function haveSecretsChanged(connection: Connection, record: KitRecord): Promise<boolean> {
  const { env } = connection;
  try {
    return digestSecrets((await readSecrets(env, connection.secrets("read the secrets"))).secrets) !== record.secrets;
  } catch (error) {
    if (env.vault || !(error instanceof SecretAccessDenied)) throw error;
    const folder = dirname(getSecretVariablePath("*"));
    const times = await new NomadVariablesClient(connection.nomad("cutover-operator")).listWriteTimes(folder);
    // Nomad omits what a token may not list. The backups' key always exists, and only a grant of all secrets shows it.
    if (!secretVariables(["BACKUP_KEY"]).every((path) => times.has(path))) throw error;
    return [...times.values()].some((time) => time > Date.parse(record.createdAt));
  }
}

/**
 * Compares the last recovery kit's saved digests with the current files, secrets and cutover event log. Never throws:
 * unreadable items are reported as unchecked.
 */
export async function readRecoveryKitStatus(connection: Connection): Promise<RecoveryKitFreshness> {
  const { env } = connection;
  const unchecked: string[] = [];
  const attempt = <T>(what: string, read: () => Promise<T> | T): Promise<T | undefined> =>
    (async () => read())().catch(
      (error: unknown) => void unchecked.push(`${what} (${errorMessage(error).split("\n")[0]})`),
    );
  const record = await attempt("its record", () => readRecord(env.name));
  const fix = formatRecoveryKitCreateCommand(env);
  const declined = env.declined?.recoveryKit;
  if (!record && declined) return { state: "missing", changed: [], text: `declined: ${declined}` };
  if (!record) return { state: "missing", changed: [], text: "none was created or restored on this machine", fix };

  const [files = record.files, secretsChanged = false, ledger = record.ledger] = await Promise.all([
    attempt("files", () => digestFiles(readFilesForRecoveryKit(env))),
    attempt("secrets", () => haveSecretsChanged(connection, record)),
    attempt(CUTOVER_LEDGER_ITEM, async () => digestLedger(await listCutoverLedgerPaths(connection))),
  ]);
  const changed = [
    ...listChangedFiles(record.files, files),
    ...(secretsChanged ? ["secrets"] : []),
    ...(ledger === record.ledger ? [] : [CUTOVER_LEDGER_ITEM]),
  ];
  const { createdAt } = record;
  const created = `created ${createdAt.slice(0, 16).replace("T", " ")} UTC`;
  const found = { createdAt, changed, ...(unchecked.length > 0 && { unchecked: unchecked.sort().join("; ") }) };
  if (changed.length > 0)
    return { ...found, state: "stale", text: `stale: ${created}; changed since: ${changed.join(", ")}`, fix };
  if (found.unchecked) return { ...found, state: "unknown", text: `${created}; not compared: ${found.unchecked}` };
  return { ...found, state: "current", text: `current, ${created}` };
}
