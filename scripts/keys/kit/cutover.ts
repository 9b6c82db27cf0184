/**
 * Saves and restores the cutover's switches, evidence and ledger. They are written at run time, so no deploy recreates
 * them. Without them, a rebuilt platform sends its users to legacy, and refuses `legacy.retired`.
 */
import { EVIDENCE_GATES } from "../../../constructs/cutover/evidence";
import { kvPaths } from "../../../contracts/kv";
import { CUTOVER_VARIABLES } from "../../../contracts/variables";
import { isDeepStrictEqual } from "node:util";
import type { Connection } from "../../systems/connection";
import { ConsulCluster } from "../../systems/consul/cluster";
import { NomadVariablesClient } from "../../systems/nomad/variables";
import type { CutoverRecords } from "./archive";

function openConsul(connection: Connection): ConsulCluster {
  const { addresses, token, transport } = connection.consul();
  return new ConsulCluster(addresses, token, transport);
}

function listCutoverKeys({ env }: Connection): string[] {
  const { workerOwner, traffic, sections, evidence } = kvPaths(env.nomad.namespace);
  const gates = EVIDENCE_GATES.flatMap((gate) => [`${evidence}/${gate}`, `${evidence}/${gate}.record`]);
  return [workerOwner, traffic, sections, ...gates];
}

export function listCutoverLedgerPaths(connection: Connection): Promise<string[]> {
  return new NomadVariablesClient(connection.nomad("reader")).list(CUTOVER_VARIABLES);
}

async function readLedger(connection: Connection): Promise<CutoverRecords["ledger"]> {
  const paths = await listCutoverLedgerPaths(connection);
  const entries = await new NomadVariablesClient(connection.nomad("reader")).readAll(paths);
  return Object.fromEntries(paths.map((path, index) => [path, entries[index]]));
}

export async function readCutoverRecords(connection: Connection): Promise<CutoverRecords> {
  const consul = openConsul(connection);
  const keys: Record<string, string> = {};
  for (const key of listCutoverKeys(connection)) {
    const entry = await consul.read(key);
    if (entry) keys[key] = entry.value;
  }
  return { keys, ledger: await readLedger(connection) };
}

/**
 * Recreates the missing cutover keys and ledger entries, without changing existing ones. Returns a message for each
 * change.
 */
export async function restoreCutoverRecords(
  connection: Connection,
  { keys, ledger }: CutoverRecords,
): Promise<string[]> {
  const { workerOwner } = kvPaths(connection.env.nomad.namespace);
  const consul = openConsul(connection);
  const lines: string[] = [];
  for (const key of listCutoverKeys(connection).filter((known) => Object.hasOwn(keys, known))) {
    // Restore the worker's owner key as "nobody": no worker may start before the operator has restored the data, and
    // checked that no other worker runs.
    const value = key === workerOwner ? "nobody" : keys[key];
    if (await consul.write(key, value, undefined))
      lines.push(`created in Consul: ${key}${key.endsWith(".record") ? "" : ` = ${value}`}`);
  }

  const present = await readLedger(connection);
  const missing = Object.keys(ledger).filter((path) => path.startsWith(`${CUTOVER_VARIABLES}/`) && !present[path]);
  if (missing.length === 0) return lines;
  if (Object.entries(present).some(([path, items]) => !isDeepStrictEqual(items, ledger[path])))
    return [...lines, "the cutover's ledger has entries that the kit lacks, so it was not changed"];
  const variables = new NomadVariablesClient(connection.nomad("management"));
  for (const path of missing) await variables.create(path, ledger[path]);
  return [...lines, `created in Nomad: ${missing.length} entries of the cutover's ledger`];
}
