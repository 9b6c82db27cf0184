/** Downloads and verifies Raft snapshots of Nomad, Consul and Vault. */
import { createHash } from "node:crypto";
import { createReadStream, createWriteStream, mkdirSync, readFileSync, rmSync } from "node:fs";
import * as http from "node:http";
import * as https from "node:https";
import { join } from "node:path";
import { Transform, Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import pRetry from "p-retry";
import { describeError } from "../shared/errors";

/**
 * Idle timeout of a snapshot request. A server builds the complete snapshot before it sends the first byte, which takes
 * seconds for a large one.
 */
const IDLE_TIMEOUT_MS = 120_000;
/** Allows one redirect to Vault's active server, and a second if the active server changes meanwhile. */
const MAX_REDIRECTS = 2;

/** A cluster's entry in the backup manifest: the snapshot's size and checksum, or the reason why none was taken. */
type SnapshotResult = { taken: true; bytes: number; sha256: string } | { taken: false; reason: string };

/** The snapshot endpoint of Nomad, Consul or Vault, with the credentials for it. */
export interface SnapshotEndpoint {
  name: "nomad" | "consul" | "vault";
  /** Product name for messages, such as "Nomad". */
  title: string;
  permitted: boolean;
  /** Why the environment does not permit a snapshot of this cluster. */
  reason?: string;
  url?: string;
  socketPath?: string;
  headers: Record<string, string>;
  caFile?: string;
  /** Name of the response header that holds the snapshot's SHA-256 digest. */
  digestHeader?: string;
  /** Error message for a missing token or CA file. If set, the snapshot fails without a request. */
  configurationError?: string;
}

/**
 * Saves a snapshot of each permitted cluster in `folder`. Nomad's is always permitted. A failed snapshot does not fail
 * the data backup: it is recorded in the manifest and returned as a warning, which causes an alert.
 */
export async function takeClusterSnapshots(
  sources: readonly SnapshotEndpoint[],
  folder: string,
  log: (message: string) => void,
  pauseMs: number = 1_000,
): Promise<{ cluster: Record<string, SnapshotResult>; warnings: string[] }> {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const cluster: Record<string, SnapshotResult> = {};
  const warnings: string[] = [];
  for (const source of sources) {
    if (!source.permitted) {
      cluster[source.name] = {
        taken: false,
        reason: `not permitted by the environment (dataPlane.backup.clusterSnapshots.${source.name}): ${source.reason ?? ""}`,
      };
      continue;
    }
    const file = join(folder, `${source.name}.snap`);
    try {
      if (source.configurationError) throw new Error(source.configurationError);
      cluster[source.name] = await pRetry(() => downloadSnapshot(source, file), {
        retries: 2,
        minTimeout: pauseMs,
        onFailedAttempt({ error, retriesLeft }) {
          if (retriesLeft > 0) log(`the snapshot of ${source.title} is requested again: ${describeError(error)}`);
        },
      });
      log(`snapshot of ${source.title}: ${(cluster[source.name] as { bytes: number }).bytes} bytes`);
    } catch (error) {
      rmSync(file, { force: true });
      const reason = `${source.title} gave no snapshot: ${describeError(error)}`;
      cluster[source.name] = { taken: false, reason };
      warnings.push(reason);
      log(reason);
    }
  }
  return { cluster, warnings };
}

async function downloadSnapshot(source: SnapshotEndpoint, file: string): Promise<SnapshotResult> {
  const response = await requestSnapshot(source);
  const hash = createHash("sha256");
  let bytes = 0;
  const hashingStream = new Transform({
    transform(chunk, _encoding, done) {
      hash.update(chunk);
      bytes += chunk.length;
      done(null, chunk);
    },
  });
  await pipeline(response, hashingStream, createWriteStream(file, { mode: 0o600 }));
  const sum = hash.digest();
  const announcedDigest = source.digestHeader === undefined ? undefined : response.headers[source.digestHeader];
  if (typeof announcedDigest === "string" && announcedDigest !== `sha-256=${sum.toString("base64")}`)
    throw new Error("the downloaded snapshot does not match the digest in the response header");
  // Detect a truncated snapshot by decompressing it. All three clusters send gzip, which ends with a checksum.
  await pipeline(
    createReadStream(file),
    createGunzip(),
    new Writable({ write: (_chunk, _encoding, done) => done() }),
  ).catch((error) => {
    throw new Error(`the server sent an incomplete snapshot archive (${describeError(error)})`);
  });
  return { taken: true, bytes, sha256: sum.toString("hex") };
}

/**
 * Requests a cluster's snapshot, and returns the response with its body unread.
 * @param redirects number of Vault redirects that may still be followed
 */
function requestSnapshot(source: SnapshotEndpoint, redirects = MAX_REDIRECTS): Promise<http.IncomingMessage> {
  const { title, url = "", socketPath, headers, caFile } = source;
  return new Promise((resolve, reject) => {
    const { request } = url.startsWith("https:") ? https : http;
    const clientRequest = request(
      url,
      {
        headers,
        timeout: IDLE_TIMEOUT_MS,
        agent: false,
        ...(socketPath ? { socketPath } : {}),
        ...(caFile ? { ca: readFileSync(caFile) } : {}),
      },
      (response) => {
        if (response.statusCode === 200) return resolve(response);
        response.resume();
        // A Vault standby does not forward this request: it redirects to the active server.
        const target = source.name === "vault" && response.statusCode === 307 ? response.headers.location : undefined;
        if (target && redirects > 0 && URL.canParse(target, url)) {
          const next = new URL(target, url);
          if (url.startsWith("https:") && next.protocol !== "https:")
            return reject(
              new Error(
                `Vault redirects to ${next.origin}, where the token would be sent without TLS. Fix: set an https api_addr on Vault's servers`,
              ),
            );
          return resolve(requestSnapshot({ ...source, url: next.href }, redirects - 1));
        }
        reject(
          new Error(
            `the server answered ${response.statusCode}${response.statusCode === 403 ? ': the token may not take snapshots; see docs/guides/backup.md, "Snapshots of the clusters"' : ""}`,
          ),
        );
      },
    );
    clientRequest.once("timeout", () =>
      clientRequest.destroy(new Error(`${title} sent no snapshot data for ${IDLE_TIMEOUT_MS / 1000} s`)),
    );
    clientRequest.once("error", reject);
    clientRequest.end();
  });
}
