/** Finds the repository with the newest backups, and reads its listing and manifests. */
import type { BackupManifest } from "../../../../contracts/backup";
import { Duration } from "../../../../contracts/units";
import { errorMessage } from "../../../command/format";
import { runScript, SshFailure } from "../../../systems/ssh";
import type { RestoreCommandContext } from "../context";
import { findNewestRestorePoint, MAX_LIVE_BACKUP_STREAM_LAG } from "../../../../runtime/restore/points";
import {
  buildListBackupsScript,
  buildPrintManifestsScript,
  NO_REPOSITORY_OUTPUT,
  parseBackupListing,
  parseManifests,
  type BackupListing,
} from "./points-listing";
import { recoveryTargetTime } from "../../../../runtime/restore/restore-point";
import { isUnreachableNode, type NodeFacts, type BackupRepositoryLocation, type UnreachableNode } from "../types";
import { allowInDryRun } from "../../../command/write-guard";

/** How long to wait for the other nodes to connect once one node has listed its backups. SSH's own timeout is 5 s. */
const CONNECT_GRACE = Duration.ms(1_500);

type BackupSearchContext = Pick<RestoreCommandContext, "env" | "access" | "signal" | "logError">;

interface BackupListingWithRepository extends BackupListing {
  readonly source: BackupRepositoryLocation;
  /** The node on which restic runs. */
  readonly node: string;
}

/** Results of the node inspection that a restore has already done. */
interface NodeInspection {
  readonly nodes: readonly (NodeFacts | UnreachableNode)[];
  /** The restore's target node, which is also the node that reads from S3. */
  readonly destination: string;
}

interface NodeFailure {
  readonly node: string;
  readonly error: unknown;
}

/**
 * Lists the backups at the requested location. `local` selects the node with the newest recovery point: both app nodes
 * have a repository after the data plane has moved, or after the backup node was down.
 * @param from `local`, `s3` or a node's name
 * @throws Error if no repository can be read
 */
export async function findBackups(
  context: BackupSearchContext,
  from: string,
  inspected?: NodeInspection,
): Promise<BackupListingWithRepository> {
  const { env } = context;
  const names = env.nodes.map(({ name }) => name);
  if (!["local", "s3", ...names].includes(from))
    throw new Error(`--from ${from} is not a backup location: use local, s3, or an app node (${names.join(", ")})`);
  const unreachable = (from === "local" ? (inspected?.nodes ?? []) : []).filter(isUnreachableNode);
  const usable = inspected?.nodes
    .filter((node) => !isUnreachableNode(node) && node.hasRepository)
    .map(({ name }) => name);
  const candidates =
    from === "local" ? (usable ?? names) : from !== "s3" ? [from] : inspected ? [inspected.destination] : names;
  const { found, failures } = await listBackupsOnNodes(context, candidates, from === "s3", inspected === undefined);
  const isConnectionFailure = ({ error }: NodeFailure): boolean =>
    error instanceof SshFailure && ["unreachable", "interrupted"].includes(error.reason);
  // Failing to read the backup node's repository is fatal. Failing to read the data node's is not, because that
  // repository may be obsolete and use an old key.
  const fatal = failures.find(
    (failure) =>
      (found.length === 0 && from !== "local") ||
      (!isConnectionFailure(failure) &&
        (found.length === 0 || (from === "local" && failure.node !== env.dataPlane.node))),
  );
  if (fatal) throw fatal.error;
  const unread = [
    ...unreachable.map(({ name, silent }) => `${name} does not answer: ${silent}`),
    ...failures.map(
      (failure) =>
        `${isConnectionFailure(failure) ? `${failure.node} does not answer: ` : ""}${errorMessage(failure.error)}`,
    ),
  ];
  const [newest] = found.sort(
    (a, b) =>
      Number(hasCurrentBackups(b)) - Number(hasCurrentBackups(a)) || newestRecoveryTime(b) - newestRecoveryTime(a),
  );
  if (!newest)
    throw new Error(
      `${from === "local" ? "no reachable node has a" : `${from} has no`} backup repository${unread.length > 0 ? ` (${unread.join("; ")})` : ""}; ` +
        `${env.dataPlane.backup.s3 ? "restore from the off-site copy: --from s3" : "recover the node that has the backups; there is no off-site copy (dataPlane.backup.s3)"}`,
    );
  if (from === "local" && !hasCurrentBackups(newest))
    for (const why of unread) context.logError(`Warning: only the backups on ${newest.node} were read (${why})`);
  return newest;
}

function newestRecoveryTime(listing: BackupListing): number {
  const point = findNewestRestorePoint(listing);
  return point ? +recoveryTargetTime(point) : 0;
}

const hasCurrentBackups = (listing: BackupListing): boolean =>
  Math.abs(+listing.at - newestRecoveryTime(listing)) < MAX_LIVE_BACKUP_STREAM_LAG.milliseconds;

/** Lists the backups on all nodes in parallel, and disconnects from nodes whose response is no longer needed. */
async function listBackupsOnNodes(
  context: BackupSearchContext,
  nodes: readonly string[],
  s3: boolean,
  dropSlowNodes: boolean,
): Promise<{ readonly found: BackupListingWithRepository[]; readonly failures: NodeFailure[] }> {
  const found: BackupListingWithRepository[] = [];
  const failures: NodeFailure[] = [];
  const unneeded = new AbortController();
  const attempts = nodes.map((node) => ({ node, connected: false, late: false, hangUp: new AbortController() }));
  const dropLate = (): void => {
    for (const { connected, late, hangUp } of attempts) if (late && !connected && found.length > 0) hangUp.abort();
  };
  await Promise.all(
    attempts.map(async (attempt) => {
      const { node, hangUp } = attempt;
      const source: BackupRepositoryLocation = s3 ? { kind: "s3" } : { kind: "local", node };
      const text = buildListBackupsScript(await context.access.repository(source), volumesRootOf(context, node));
      const timer = setTimeout(() => {
        attempt.late = dropSlowNodes;
        dropLate();
      }, CONNECT_GRACE.milliseconds);
      try {
        const signal = AbortSignal.any([context.signal, unneeded.signal, hangUp.signal]);
        const lines = await runListingScript({ ...context, signal }, node, text, () => void (attempt.connected = true));
        if (lines.includes(NO_REPOSITORY_OUTPUT)) return;
        const listing = parseBackupListing(lines, node, context.env.nomad.namespace);
        found.push({ ...listing, source, node });
        if (s3 || hasCurrentBackups(listing)) unneeded.abort();
        dropLate();
      } catch (error) {
        if (context.signal.aborted) throw error;
        if (!unneeded.signal.aborted) failures.push({ node, error });
      } finally {
        clearTimeout(timer);
      }
    }),
  );
  return { found, failures };
}

/**
 * Returns the manifests by snapshot id, with null for an unreadable one. Only uncached manifests are read from the
 * repository.
 */
export async function readManifests(
  context: BackupSearchContext,
  { source, node, bases, cached }: BackupListingWithRepository,
  points: readonly { readonly id: string }[],
): Promise<ReadonlyMap<string, BackupManifest | null>> {
  const originalOf = (copy: string): string => bases.find(({ id }) => id === copy)?.original ?? copy;
  const known = new Map(points.map(({ id }) => [id, cached.get(id) ?? cached.get(originalOf(id)) ?? null]));
  const missing = [...known.keys()].filter((id) => !known.get(id));
  if (missing.length === 0) return known;
  const text = buildPrintManifestsScript(
    await context.access.repository(source),
    volumesRootOf(context, node),
    missing,
  );
  return new Map([...known, ...parseManifests(await runListingScript(context, node, text))]);
}

const volumesRootOf = ({ env }: BackupSearchContext, node: string): string =>
  env.nodes.find(({ name }) => name === node)!.volumesRoot;

async function runListingScript(
  { access, signal }: BackupSearchContext,
  node: string,
  text: string,
  onLine?: () => void,
): Promise<string[]> {
  try {
    // restic reads without a lock, in a container that is removed. Docker pulls its image if the node lacks it.
    return await allowInDryRun("temporary", () =>
      runScript(access.machine(node), text, { variables: access.sshVariables, signal, onLine }),
    );
  } catch (error) {
    if (error instanceof SshFailure && error.reason === "other")
      throw new Error(`the backups cannot be read on ${node}: ${error.message}`);
    throw error;
  }
}
