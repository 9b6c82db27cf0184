/** An image registry (OCI distribution API): does it answer, may these credentials pull, and what does it have? */
import { createHash } from "node:crypto";
import { z } from "zod";
import {
  json,
  request,
  requireJson,
  UnexpectedResponse,
  Unreachable,
  type HttpResponse,
  type RequestOptions,
  type TransportOptions,
} from "./http";

export interface RegistryCredentials {
  readonly username: string;
  readonly password: string;
}

export interface RegistryState {
  readonly scheme: "https" | "http";
  /** Clients without credentials are admitted. */
  readonly open: boolean;
}

export type PullVerdict = "granted" | "refused" | "no-such-repository";

/** Manifests for one or several platforms, by Docker's names and OCI's. If one is missing, a registry may convert the manifest, which changes its digest. */
const MANIFESTS = [
  "application/vnd.oci.image.index.v1+json",
  "application/vnd.docker.distribution.manifest.list.v2+json",
  "application/vnd.oci.image.manifest.v1+json",
  "application/vnd.docker.distribution.manifest.v2+json",
].join(", ");

/** Docker Hub answers by another name than its images have (distribution/reference, normalize.go). */
export const DOCKER_HUB = "docker.io";
const HUB_NAMES = [DOCKER_HUB, "index.docker.io", "registry-1.docker.io"];

/** The one name of a registry that has several. */
export function registryName(host: string): string {
  return HUB_NAMES.includes(host) ? DOCKER_HUB : host;
}

const tokenSchema = z.object({ token: z.string().optional(), access_token: z.string().optional() });

const platformSchema = z.object({ os: z.string(), architecture: z.string() });
const manifestSchema = z.union([
  z.object({ manifests: z.array(z.object({ digest: z.string(), platform: platformSchema.optional() })) }),
  z.object({ config: z.object({ digest: z.string() }) }),
]);

/** A blob is served by a CDN or an object store, one or two redirects away. */
const MAX_REDIRECTS = 5;

export const registryCurlHint = (host: string): string => `curl -i https://${host}/v2/`;

/** Whether an open, plain-HTTP registry such as the lab's is up. */
export function isRegistryUp(host: string, transport: TransportOptions): Promise<boolean> {
  return isServed(`http://${host}/v2/`, transport);
}

/** Whether an open, plain-HTTP registry has a single-platform image. @param repository with its host */
export function hasManifest(repository: string, digest: string, transport: TransportOptions): Promise<boolean> {
  const [host, ...path] = repository.split("/");
  const accept = "application/vnd.docker.distribution.manifest.v2+json, application/vnd.oci.image.manifest.v1+json";
  return isServed(`http://${host}/v2/${path.join("/")}/manifests/${digest}`, { ...transport, headers: { accept } });
}

async function isServed(url: string, options: RequestOptions): Promise<boolean> {
  return (await request(url, options).catch(() => undefined))?.status === 200;
}

export class RegistryClient {
  private probed: Promise<RegistryState> | undefined;

  private readonly host: string;

  /** @param host with its port, as image references have it */
  constructor(
    host: string,
    private readonly transport: TransportOptions = {},
    private readonly credentials?: RegistryCredentials,
  ) {
    this.host = registryName(host) === DOCKER_HUB ? "registry-1.docker.io" : host;
  }

  /** Speaks TLS first, and plain HTTP only with a server that does not support TLS. */
  state(): Promise<RegistryState> {
    this.probed ??= this.probe();
    return this.probed;
  }

  /** Whether a repository, named without the host, may be pulled from. */
  async pull(repository: string): Promise<PullVerdict> {
    const { scheme } = await this.state();
    // Listing tags is within the right to pull, and needs no image to exist.
    const url = `${scheme}://${this.host}/v2/${repository}/tags/list?n=1`;
    const first = await request(url, this.transport);
    const response = first.status === 401 ? await this.authenticate(url, first, scheme, repository) : first;
    if (response === undefined || response.status === 401 || response.status === 403) return "refused";
    if (response.status === 404) return "no-such-repository";
    if (response.status === 200) return "granted";
    throw new UnexpectedResponse(response.status, `${this.host}/${repository}`);
  }

  /**
   * Digest of what a tag or a digest names; undefined when the registry has none of that name.
   * @param repository without the host
   * @throws UnexpectedResponse with status 401 or 403 when it may not be read
   */
  async digest(repository: string, reference: string): Promise<string | undefined> {
    const response = await this.get(repository, `manifests/${reference}`);
    return response && digestOf(response);
  }

  /**
   * Manifest digests by platform, such as "linux/amd64"; undefined when the registry lacks the image.
   * @throws UnexpectedResponse with status 401 or 403 when it may not be read
   */
  async platforms(repository: string, reference: string): Promise<ReadonlyMap<string, string> | undefined> {
    const response = await this.get(repository, `manifests/${reference}`);
    if (!response) return undefined;
    const manifest = manifestSchema.parse(json(response, this.host));
    if ("manifests" in manifest)
      return new Map(
        manifest.manifests
          // Attestations are listed as unknown/unknown.
          .flatMap(({ digest, platform }) =>
            platform && platform.os !== "unknown" ? [[formatPlatform(platform), digest] as const] : [],
          )
          // Of several variants, the first one wins.
          .reverse(),
      );
    const config = await this.get(repository, `blobs/${manifest.config.digest}`);
    return config && new Map([[formatPlatform(platformSchema.parse(json(config, this.host))), digestOf(response)]]);
  }

  /** A manifest or a blob; undefined when there is none. */
  private async get(repository: string, path: string): Promise<HttpResponse | undefined> {
    const { scheme } = await this.state();
    const headers = { accept: MANIFESTS };
    let url = `${scheme}://${this.host}/v2/${repository}/${path}`;
    const first = await request(url, { ...this.transport, headers });
    let response = first.status === 401 ? await this.authenticate(url, first, scheme, repository, headers) : first;
    for (let hops = 0; hops < MAX_REDIRECTS && response?.headers.location && response.status !== 200; hops++) {
      url = new URL(response.headers.location, url).href;
      // The location is signed, and may be another host: credentials stay with the registry.
      response = await request(url, { ...this.transport, headers });
    }
    if (response?.status === 404) return undefined;
    if (response?.status !== 200) throw new UnexpectedResponse(response?.status ?? 401, `${this.host}/${repository}`);
    return response;
  }

  private async probe(): Promise<RegistryState> {
    try {
      return await this.probeBy("https");
    } catch (error) {
      if (error instanceof Unreachable && error.reason === "not-tls") return this.probeBy("http");
      throw error;
    }
  }

  private async probeBy(scheme: "https" | "http"): Promise<RegistryState> {
    const { status } = await request(`${scheme}://${this.host}/v2/`, this.transport);
    if (status !== 200 && status !== 401) throw new UnexpectedResponse(status, `${this.host}/v2/`);
    return { scheme, open: status === 200 };
  }

  /** Answers the registry's challenge; undefined when the credentials are not accepted. */
  private async authenticate(
    url: string,
    challenged: HttpResponse,
    scheme: string,
    repository: string,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<HttpResponse | undefined> {
    const challenges = parseChallenges(challenged.headers["www-authenticate"] ?? "");
    const basic: Record<string, string> = this.credentials
      ? {
          authorization: `Basic ${Buffer.from(`${this.credentials.username}:${this.credentials.password}`).toString("base64")}`,
        }
      : {};
    const bearer = challenges.find(({ scheme: of, parameters }) => of === "bearer" && parameters.realm)?.parameters;
    if (bearer === undefined) {
      if (challenges.some(({ scheme: of }) => of === "basic"))
        return request(url, { ...this.transport, headers: { ...headers, ...basic } });
      throw new UnexpectedResponse(401, `${this.host} (no challenge that is understood)`);
    }

    const realm = new URL(bearer.realm);
    // The server names the realm: a password must not take a weaker way than to the registry itself.
    if (scheme === "https" && realm.protocol !== "https:")
      throw new UnexpectedResponse(401, `${this.host} (its token service ${realm.host} is not reached by TLS)`);
    if (bearer.service) realm.searchParams.set("service", bearer.service);
    realm.searchParams.set("scope", `repository:${repository}:pull`);
    const tokenResponse = await request(realm.href, { ...this.transport, headers: basic });
    if (tokenResponse.status === 401 || tokenResponse.status === 403) return undefined;
    const { token, access_token: accessToken } = tokenSchema.parse(requireJson(tokenResponse, realm.host));
    return request(url, {
      ...this.transport,
      headers: { ...headers, authorization: `Bearer ${token ?? accessToken ?? ""}` },
    });
  }
}

/** Computed from the bytes, not taken from a header. */
function digestOf({ text }: HttpResponse): string {
  return `sha256:${createHash("sha256").update(text).digest("hex")}`;
}

function formatPlatform({ os, architecture }: z.infer<typeof platformSchema>): string {
  return `${os}/${architecture}`;
}

interface Challenge {
  readonly scheme: string;
  readonly parameters: Record<string, string>;
}

/** `Bearer realm="…",service="…", Basic realm="…"`, RFC 9110: Gitea and Forgejo offer both. */
function parseChallenges(header: string): readonly Challenge[] {
  const found: Challenge[] = [];
  for (const [, key, quoted, bare, scheme] of header.matchAll(/([\w-]+)\s*=\s*(?:"([^"]*)"|([^\s",]+))|([\w-]+)/g)) {
    if (scheme !== undefined) found.push({ scheme: scheme.toLowerCase(), parameters: {} });
    else if (found.length > 0) found.at(-1)!.parameters[key.toLowerCase()] = quoted ?? bare;
  }
  return found;
}
