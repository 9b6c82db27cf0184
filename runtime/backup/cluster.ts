/** Snapshots of the clusters below: what Nomad, Consul and Vault themselves hold. */
import { createHash } from "node:crypto";
import { createReadStream, createWriteStream, mkdirSync, readFileSync, rmSync } from "node:fs";
import * as http from "node:http";
import * as https from "node:https";
import { join } from "node:path";
import { Transform, Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import { describe } from "../guardian/http";

/** A snapshot is made before its first byte is sent; a large one takes seconds. */
const SILENCE_MS = 120_000;
/** One to the active server, and one more if it changes meanwhile. */
const MAX_REDIRECTS = 2;

export type Snapshot = { taken: true; bytes: number; sha256: string } | { taken: false; reason: string };

export interface Source {
  name: "nomad" | "consul" | "vault";
  title: string;
  permitted: boolean;
  reason?: string;
  url?: string;
  socketPath?: string;
  headers: Record<string, string>;
  caFile?: string;
  digestHeader?: string;
  missing?: string;
}

/**
 * Nomad's is taken always, the others where the environment permits it. One that
 * fails does not cost the backup of the data: it is said in the manifest and alerted.
 */
export async function takeSnapshots(
  sources: readonly Source[],
  folder: string,
  log: (message: string) => void,
): Promise<{ cluster: Record<string, Snapshot>; warnings: string[] }> {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const cluster: Record<string, Snapshot> = {};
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
      if (source.missing) throw new Error(source.missing);
      cluster[source.name] = await save(source, file);
      log(`snapshot of ${source.title}: ${(cluster[source.name] as { bytes: number }).bytes} bytes`);
    } catch (error) {
      rmSync(file, { force: true });
      const reason = `${source.title} gave no snapshot: ${describe(error)}`;
      cluster[source.name] = { taken: false, reason };
      warnings.push(reason);
      log(reason);
    }
  }
  return { cluster, warnings };
}

async function save(source: Source, file: string): Promise<Snapshot> {
  const answer = await get(source);
  const hash = createHash("sha256");
  let bytes = 0;
  const counting = new Transform({
    transform(chunk, _encoding, done) {
      hash.update(chunk);
      bytes += chunk.length;
      done(null, chunk);
    },
  });
  await pipeline(answer, counting, createWriteStream(file, { mode: 0o600 }));
  const sum = hash.digest();
  const said = source.digestHeader === undefined ? undefined : answer.headers[source.digestHeader];
  if (typeof said === "string" && said !== `sha-256=${sum.toString("base64")}`)
    throw new Error("the received data does not match the announced digest");
  // All three are gzip, which ends with a checksum: a snapshot that was cut off is found here.
  await pipeline(
    createReadStream(file),
    createGunzip(),
    new Writable({ write: (_chunk, _encoding, done) => done() }),
  ).catch((error) => {
    throw new Error(`it sent an incomplete archive (${describe(error)})`);
  });
  return { taken: true, bytes, sha256: sum.toString("hex") };
}

/** @param redirects how many more to follow */
function get(source: Source, redirects = MAX_REDIRECTS): Promise<http.IncomingMessage> {
  const { title, url = "", socketPath, headers, caFile } = source;
  return new Promise((resolve, reject) => {
    const { request } = url.startsWith("https:") ? https : http;
    const sent = request(
      url,
      {
        headers,
        timeout: SILENCE_MS,
        agent: false,
        ...(socketPath ? { socketPath } : {}),
        ...(caFile ? { ca: readFileSync(caFile) } : {}),
      },
      (answer) => {
        if (answer.statusCode === 200) return resolve(answer);
        answer.resume();
        // A Vault standby does not forward this request: it redirects to the active server.
        const target = source.name === "vault" && answer.statusCode === 307 ? answer.headers.location : undefined;
        if (target && redirects > 0 && URL.canParse(target, url)) {
          const next = new URL(target, url);
          if (url.startsWith("https:") && next.protocol !== "https:")
            return reject(
              new Error(
                `it redirects to ${next.origin}, where the token would be sent without TLS. Fix: set an https api_addr on Vault's servers`,
              ),
            );
          return resolve(get({ ...source, url: next.href }, redirects - 1));
        }
        reject(
          new Error(
            `it answered ${answer.statusCode}${answer.statusCode === 403 ? ': its token may not take one; see docs/guides/backup.md, "Snapshots of the clusters"' : ""}`,
          ),
        );
      },
    );
    sent.once("timeout", () => sent.destroy(new Error(`${title} was silent for ${SILENCE_MS / 1000} s`)));
    sent.once("error", reject);
    sent.end();
  });
}
