/**
 * Saves and restores the state of the cutover from legacy: its Consul keys (traffic routing, worker owner, check
 * results) and its event log (ledger). No deploy recreates this state. Without it, a rebuilt platform routes users to
 * the legacy host, and rejects the `legacy.retired` setting.
 */
import { GATES_THAT_RECORD_EVIDENCE } from "../../../contracts/evidence";
import { kvPaths } from "../../../contracts/kv";
import { CUTOVER_LEDGER_PATH_PREFIX } from "../../../contracts/variables";
import { isDeepStrictEqual } from "node:util";
import { errorMessage } from "../../command/format";
import type { Connection } from "../../systems/connection";
import { ConsulCluster } from "../../systems/consul/cluster";
import { NomadVariablesClient } from "../../systems/nomad/variables";
import type { SavedCutoverState } from "./archive";

function openConsul(connection: Connection): ConsulCluster {
  const { addresses, token, transport } = connection.consul();
  return new ConsulCluster(addresses, token, transport);
}

function listCutoverKeys({ env }: Connection): string[] {
  const { workerOwner, traffic, sections, evidence } = kvPaths(env.nomad.namespace);
  const gates = GATES_THAT_RECORD_EVIDENCE.flatMap((gate) => [`${evidence}/${gate}`, `${evidence}/${gate}.record`]);
  return [workerOwner, traffic, sections, ...gates];
}

export function listCutoverLedgerPaths(connection: Connection): Promise<string[]> {
  return new NomadVariablesClient(connection.nomad("reader")).list(CUTOVER_LEDGER_PATH_PREFIX);
}

async function readLedger(connection: Connection): Promise<SavedCutoverState["ledger"]> {
  const paths = await listCutoverLedgerPaths(connection);
  const entries = await new NomadVariablesClient(connection.nomad("reader")).readAll(paths);
  return Object.fromEntries(paths.map((path, index) => [path, entries[index]]));
}

export async function readCutoverStateForKit(connection: Connection): Promise<SavedCutoverState> {
  const consul = openConsul(connection);
  const keys: Record<string, string> = {};
  for (const key of listCutoverKeys(connection)) {
    const entry = await consul.read(key);
    if (entry) keys[key] = entry.value;
  }
  return { keys, ledger: await readLedger(connection) };
}

/**
 * Recreates the cutover's missing Consul keys and event log (ledger) entries, without changing existing ones. The log
 * entries are restored even if Consul fails.
 * @returns a message for each change, and for each part that failed
 */
export async function restoreCutoverStateFromKit(
  connection: Connection,
  { keys, ledger }: SavedCutoverState,
): Promise<{ readonly lines: readonly string[]; readonly failures: readonly string[] }> {
  const lines: string[] = [];
  const failures: string[] = [];
  const report = (line: string | undefined): void => void (line && lines.push(line));
  try {
    for (const [key, value] of Object.entries(keys)) report(await restoreKey(connection, key, value));
  } catch (error) {
    failures.push(`the switches and evidence: ${errorMessage(error)}`);
  }
  try {
    if (Object.keys(ledger).length > 0) report(await restoreLedger(connection, ledger));
  } catch (error) {
    failures.push(`the ledger: ${errorMessage(error)}`);
  }
  return { lines, failures };
}

async function restoreKey(connection: Connection, savedKey: string, savedValue: string): Promise<string | undefined> {
  const { namespace } = connection.env.nomad;
  // Replace the saved Consul key's namespace prefix, which may have changed since the kit was created.
  const key = savedKey.replace(/^[^/]+/, namespace);
  if (!listCutoverKeys(connection).includes(key)) return `not restored, because this release has no such key: ${key}`;
  // Set the Consul key that says who may run the trading worker to "nobody". No worker may start until the operator has
  // restored the data, and checked that no other worker runs.
  const value = key === kvPaths(namespace).workerOwner ? "nobody" : savedValue;
  if (!(await openConsul(connection).write(key, value, undefined))) return undefined;
  return `created in Consul: ${key}${key.endsWith(".record") ? "" : ` = ${value}`}`;
}

async function restoreLedger(connection: Connection, ledger: SavedCutoverState["ledger"]): Promise<string | undefined> {
  const present = await readLedger(connection);
  const missing = Object.keys(ledger).filter(
    (path) => path.startsWith(`${CUTOVER_LEDGER_PATH_PREFIX}/`) && !present[path],
  );
  if (missing.length === 0) return undefined;
  if (Object.entries(present).some(([path, items]) => !isDeepStrictEqual(items, ledger[path])))
    return "the cutover's ledger has entries that the kit lacks, so it was not changed";
  const variables = new NomadVariablesClient(connection.nomad("management"));
  for (const path of missing) await variables.create(path, ledger[path]);
  return `created in Nomad: ${missing.length} entries of the cutover's ledger`;
}
