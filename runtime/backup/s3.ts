/** A minimal S3 client for the backup: lists object versions, downloads them, and writes the mirror's marker object. */
import * as http from "node:http";
import * as https from "node:https";
import { AwsV4Signer } from "aws4fetch";
import { parse, type TNode } from "txml/txml";

/** Number of versions requested per listing page, which is the maximum that S3 allows. */
const PAGE_SIZE = 1000;
/** Idle timeout after which a connection to MinIO is considered lost. MinIO normally responds without delay. */
const IDLE_TIMEOUT_MS = 60_000;
const MAX_RESPONSE_BYTES = 16 * 2 ** 20;

/** An entry of a ListObjectVersions response: an object version or a delete marker. */
export interface ListedObjectVersion {
  key: string;
  versionId: string;
  latest: boolean;
  /** Whether this entry is a delete marker. */
  marker: boolean;
  /** Modification time in epoch milliseconds. */
  modified: number;
  size: number;
}

type VersionReference = Pick<ListedObjectVersion, "key" | "versionId">;

export interface S3Credentials {
  keyId: string;
  secret: string;
}

interface S3Access extends S3Credentials {
  endpoint: string;
}

/** Returns a document's root element, or undefined if the text is not XML. */
function parseXml(xml: string): TNode | undefined {
  try {
    return selectElements(parse(xml, { decodeEntities: true, keepWhitespace: true, skipXmlDeclaration: true }))[0];
  } catch {
    return undefined;
  }
}

const selectElements = (nodes: readonly (TNode | string)[] = []): TNode[] =>
  nodes.filter((node) => typeof node !== "string");

function readChildText(parent: TNode | undefined, name: string): string | undefined {
  return selectElements(parent?.children)
    .find(({ tagName }) => tagName === name)
    ?.children.join("");
}

const decodeUrlEncodedKey = (text: string): string => decodeURIComponent(text.replaceAll("+", "%20"));

/** Parses one page of a ListObjectVersions response. */
export function parseVersionListing(xml: string): {
  versions: ListedObjectVersion[];
  next: VersionReference | undefined;
} {
  const root = parseXml(xml);
  if (root?.tagName !== "ListVersionsResult") throw new Error("MinIO returned an invalid version listing");
  // The request specifies URL encoding, because XML cannot represent every character of a key. A server that does not
  // support URL encoding omits `EncodingType`.
  const inUrlEncoding = readChildText(root, "EncodingType") === "url";
  const keyOf = (body: TNode, name: string) => {
    const text = readChildText(body, name);
    return text !== undefined && inUrlEncoding ? decodeUrlEncodedKey(text) : text;
  };
  const entries = selectElements(root.children).filter(({ tagName }) => ["Version", "DeleteMarker"].includes(tagName));
  const versions = entries.map((body) => {
    const key = keyOf(body, "Key");
    const modified = Date.parse(readChildText(body, "LastModified") ?? "");
    if (key === undefined || Number.isNaN(modified)) throw new Error("MinIO listed a version without a key or a time");
    return {
      key,
      versionId: readChildText(body, "VersionId") ?? "null",
      latest: readChildText(body, "IsLatest") === "true",
      marker: body.tagName === "DeleteMarker",
      modified,
      size: Number(readChildText(body, "Size") ?? 0),
    };
  });
  if (readChildText(root, "IsTruncated") !== "true") return { versions, next: undefined };
  const key = keyOf(root, "NextKeyMarker");
  if (key === undefined) throw new Error("MinIO truncated its version listing without a continuation marker");
  return { versions, next: { key, versionId: readChildText(root, "NextVersionIdMarker") ?? "" } };
}

/** Percent-encodes each path segment of an object key, and keeps the slashes. */
const encodeObjectKey = (path: string): string =>
  path
    .split("/")
    .map((part) =>
      encodeURIComponent(part).replace(/[!'()*]/g, (c) => `%${c.charCodeAt(0).toString(16).toUpperCase()}`),
    )
    .join("/");

export class S3Client {
  readonly endpoint: string;
  private readonly keyId: string;
  private readonly secret: string;
  private readonly signal: AbortSignal | undefined;
  private readonly transport: typeof http | typeof https;
  private readonly agent: http.Agent;
  /** One cancel function for each request in progress. */
  readonly #cancels = new Set<(reason: Error) => void>();

  /** @param signal when aborted, cancels all requests and closes the connections */
  constructor({ endpoint, keyId, secret }: S3Access, signal?: AbortSignal) {
    this.endpoint = endpoint.replace(/\/$/, "");
    this.keyId = keyId;
    this.secret = secret;
    this.signal = signal;
    this.transport = endpoint.startsWith("https:") ? https : http;
    this.agent = new this.transport.Agent({ keepAlive: true });
    signal?.addEventListener("abort", () => {
      for (const cancel of this.#cancels) cancel(signal.reason);
      this.agent.destroy();
    });
  }

  /** Sends a signed GET request, and returns the response with its body unread. Throws unless the status is 200. */
  get(pathAndQuery: string): Promise<http.IncomingMessage> {
    return this.#request("GET", pathAndQuery);
  }

  async put(bucket: string, key: string, body: string): Promise<void> {
    await readResponseText(await this.#request("PUT", `/${bucket}/${encodeObjectKey(key)}`, body));
  }

  async #request(method: string, pathAndQuery: string, body?: string): Promise<http.IncomingMessage> {
    const signer = new AwsV4Signer({
      url: `${this.endpoint}${pathAndQuery}`,
      method,
      accessKeyId: this.keyId,
      secretAccessKey: this.secret,
      service: "s3",
      region: "us-east-1",
    });
    const { url, headers } = await signer.sign();
    if (body !== undefined) headers.set("content-length", String(Buffer.byteLength(body)));
    this.signal?.throwIfAborted();
    return new Promise((resolve, reject) => {
      const clientRequest = this.transport.request(
        url,
        { method, headers: Object.fromEntries(headers), agent: this.agent, timeout: IDLE_TIMEOUT_MS },
        (response) => {
          if (response.statusCode === 200) return resolve(response);
          readResponseText(response).then((xml) => {
            const [status, error] = [response.statusCode, parseXml(xml)];
            const code = readChildText(error, "Code");
            const detail = code ? ` (${code}: ${readChildText(error, "Message") ?? ""})` : "";
            reject(Object.assign(new Error(`MinIO at ${this.endpoint} answered ${status}${detail}`), { status }));
          }, reject);
        },
      );
      const cancel = (reason: Error) => {
        reject(reason);
        clientRequest.destroy(reason);
      };
      this.#cancels.add(cancel);
      clientRequest.once("close", () => this.#cancels.delete(cancel));
      clientRequest.once("timeout", () =>
        cancel(new Error(`MinIO at ${this.endpoint} sent no data for ${IDLE_TIMEOUT_MS / 1000} s`)),
      );
      clientRequest.on("error", reject);
      clientRequest.end(body);
    });
  }

  /** Returns whether the bucket has versioning enabled, and therefore retains deleted objects. */
  async isVersioned(bucket: string): Promise<boolean> {
    return (
      readChildText(parseXml(await readResponseText(await this.get(`/${bucket}?versioning=`))), "Status") === "Enabled"
    );
  }

  /** Yields each key of a bucket, in byte order, with its versions, newest first. */
  async *listVersionsByKey(bucket: string): AsyncGenerator<{ key: string; versions: ListedObjectVersion[] }> {
    let carriedOver: ListedObjectVersion[] = [];
    let from: VersionReference | undefined;
    do {
      const query = new URLSearchParams({
        "encoding-type": "url",
        "max-keys": String(PAGE_SIZE),
        versions: "",
        ...(from ? { "key-marker": from.key, "version-id-marker": from.versionId } : {}),
      });
      const page = parseVersionListing(
        await readResponseText(await this.get(`/${bucket}?${query.toString().replaceAll("+", "%20")}`)),
      );
      if (page.next && page.versions.length === 0)
        throw new Error(`MinIO returned an empty, truncated listing of ${bucket}`);
      const byKey = new Map<string, ListedObjectVersion[]>();
      for (const version of [...carriedOver, ...page.versions])
        byKey.set(version.key, [...(byKey.get(version.key) ?? []), version]);
      const keys = [...byKey.keys()].sort(compareByBytes);
      // Hold back the last key, because its versions may continue on the next page.
      carriedOver = page.next ? (byKey.get(keys[keys.length - 1]) ?? []) : [];
      for (const key of page.next ? keys.slice(0, -1) : keys)
        yield { key, versions: sortNewestFirst(byKey.get(key) ?? []) };
      from = page.next;
    } while (from);
  }

  getObject(bucket: string, { key, versionId }: VersionReference): Promise<http.IncomingMessage> {
    return this.get(`/${bucket}/${encodeObjectKey(key)}?versionId=${encodeURIComponent(versionId)}`);
  }
}

function compareByBytes(a: string, b: string): number {
  return Buffer.compare(Buffer.from(a), Buffer.from(b));
}

function sortNewestFirst(versions: ListedObjectVersion[]): ListedObjectVersion[] {
  return [...versions].sort((a, b) => Number(b.latest) - Number(a.latest) || b.modified - a.modified);
}

async function readResponseText(response: http.IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of response) {
    size += chunk.length;
    if (size > MAX_RESPONSE_BYTES) throw new Error(`MinIO's answer exceeds ${MAX_RESPONSE_BYTES} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString("utf8");
}
