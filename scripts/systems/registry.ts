/** Client for an image registry (OCI distribution API): checks availability and pull access, and reads manifests. */
import { createHash } from "node:crypto";
import { rootCertificates } from "node:tls";
import { z } from "zod";
import {
  parseJsonBody,
  request,
  requireJson,
  requireStatus200,
  UnexpectedResponse,
  Unreachable,
  type HttpResponse,
  type RequestOptions,
  type TransportOptions,
} from "./http";
import { isPrivateUrl } from "./proxy";
import { allowInDryRun } from "../command/write-guard";

export interface RegistryCredentials {
  readonly username: string;
  readonly password: string;
}

/** The username with which Docker indicates that the stored password is an OAuth refresh token. */
export const OAUTH_REFRESH_TOKEN_USERNAME = "<token>";

/** Looks up stored credentials. Called only when a registry requires them, because a credential helper may prompt. */
type CredentialLookup = () => Promise<RegistryCredentials | undefined>;

interface RegistryProbeResult {
  readonly scheme: "https" | "http";
  /** Whether the registry allows anonymous access. */
  readonly open: boolean;
}

export type PullAccessResult = "granted" | "refused" | "no-such-repository";

/**
 * Accept header with the Docker and OCI manifest types, both single- and multi-platform. If one is missing, a registry
 * may convert the manifest, which changes its digest.
 */
const MANIFEST_MEDIA_TYPES = [
  "application/vnd.oci.image.index.v1+json",
  "application/vnd.docker.distribution.manifest.list.v2+json",
  "application/vnd.oci.image.manifest.v1+json",
  "application/vnd.docker.distribution.manifest.v2+json",
].join(", ");

/** Docker Hub's name in image references, which differs from its API host (distribution/reference, normalize.go). */
export const DOCKER_HUB = "docker.io";
const DOCKER_HUB_ALIASES = [DOCKER_HUB, "index.docker.io", "registry-1.docker.io"];

/** Returns a registry's canonical name, mapping Docker Hub's aliases to "docker.io". */
export function canonicalRegistryName(host: string): string {
  return DOCKER_HUB_ALIASES.includes(host) ? DOCKER_HUB : host;
}

const tokenSchema = z.object({ token: z.string().optional(), access_token: z.string().optional() });

const platformSchema = z.object({ os: z.string(), architecture: z.string() });
const manifestSchema = z.union([
  z.object({ manifests: z.array(z.object({ digest: z.string(), platform: platformSchema.optional() })) }),
  z.object({ config: z.object({ digest: z.string() }) }),
]);
const imageConfigSchema = z.object({
  config: z.object({ Env: z.array(z.string()).nullish(), Labels: z.record(z.string(), z.string()).nullish() }),
});

/** Maximum HTTP requests to fetch one manifest or blob, including redirects and token requests. */
const MAX_REQUESTS = 10;
const REDIRECT_STATUSES: readonly number[] = [301, 302, 303, 307, 308];

export const registryCurlHint = (host: string): string => `curl -i https://${host}/v2/`;

export class RegistryClient {
  private probed: Promise<RegistryProbeResult> | undefined;
  private stored: Promise<RegistryCredentials | undefined> | undefined;

  private readonly host: string;

  /** @param host the registry's host and port, as written in image references */
  constructor(
    host: string,
    private readonly transport: TransportOptions = {},
    private readonly credentials?: RegistryCredentials | CredentialLookup,
  ) {
    this.host = canonicalRegistryName(host) === DOCKER_HUB ? "registry-1.docker.io" : host;
  }

  /**
   * Probes the registry once for its scheme and anonymous access. Falls back to plain HTTP only if the server does not
   * support TLS.
   */
  state(): Promise<RegistryProbeResult> {
    this.probed ??= this.probe();
    return this.probed;
  }

  /** Checks whether the credentials may pull from a repository. @param repository without the host */
  async checkPullAccess(repository: string): Promise<PullAccessResult> {
    const { scheme } = await this.state();
    // Listing tags requires only pull access, and works even if no image exists.
    const response = await this.follow(`${scheme}://${this.host}/v2/${repository}/tags/list?n=1`, repository);
    if (response.status === 401 || response.status === 403) return "refused";
    if (response.status === 404) return "no-such-repository";
    if (response.status === 200) return "granted";
    throw new UnexpectedResponse(response.status, `${this.host}/${repository}`);
  }

  /**
   * Resolves a tag or digest to its manifest digest; undefined if the registry does not have it.
   * @param repository without the host
   * @throws UnexpectedResponse with status 401 or 403 when access is denied
   */
  async digest(repository: string, reference: string): Promise<string | undefined> {
    const response = await this.get(repository, `manifests/${reference}`);
    return response && computeManifestDigest(response);
  }

  /**
   * Manifest digests by platform, such as "linux/amd64"; undefined when the registry lacks the image.
   * @throws UnexpectedResponse with status 401 or 403 when it may not be read
   */
  async platforms(repository: string, reference: string): Promise<ReadonlyMap<string, string> | undefined> {
    const response = await this.get(repository, `manifests/${reference}`);
    if (!response) return undefined;
    const manifest = manifestSchema.parse(parseJsonBody(response, this.host));
    if ("manifests" in manifest)
      return new Map(
        manifest.manifests
          // Skip build attestations, which the index lists with the platform unknown/unknown.
          .flatMap(({ digest, platform }) =>
            platform && platform.os !== "unknown" ? [[formatPlatform(platform), digest] as const] : [],
          )
          // Reverse the entries, so that the first variant of a platform wins in the map.
          .reverse(),
      );
    const config = await this.get(repository, `blobs/${manifest.config.digest}`);
    return (
      config &&
      new Map([
        [formatPlatform(platformSchema.parse(parseJsonBody(config, this.host))), computeManifestDigest(response)],
      ])
    );
  }

  /**
   * Returns the environment variables that an image sets; none if the registry has no such image for the given OS and
   * architecture.
   */
  async imageVariables(
    repository: string,
    reference: string,
    platform: string,
  ): Promise<Partial<Record<string, string>>> {
    const { Env } = await this.imageConfig(repository, reference, platform);
    return Object.fromEntries((Env ?? []).map((entry) => entry.split(/=(.*)/s, 2)));
  }

  /** Returns an image's labels; none if the registry has no such image for the given OS and architecture. */
  async imageLabels(repository: string, reference: string, platform: string): Promise<Partial<Record<string, string>>> {
    return (await this.imageConfig(repository, reference, platform)).Labels ?? {};
  }

  private async imageConfig(
    repository: string,
    reference: string,
    platform: string,
  ): Promise<z.output<typeof imageConfigSchema>["config"]> {
    const digest = (await this.platforms(repository, reference))?.get(platform);
    const response = digest && (await this.get(repository, `manifests/${digest}`));
    const manifest = response && manifestSchema.parse(parseJsonBody(response, this.host));
    const blob = manifest && "config" in manifest && (await this.get(repository, `blobs/${manifest.config.digest}`));
    return blob ? imageConfigSchema.parse(parseJsonBody(blob, this.host)).config : {};
  }

  /** Fetches a manifest or a blob; undefined if it does not exist. */
  private async get(repository: string, path: string): Promise<HttpResponse | undefined> {
    const { scheme } = await this.state();
    const url = `${scheme}://${this.host}/v2/${repository}/${path}`;
    const response = await this.follow(url, repository, { accept: MANIFEST_MEDIA_TYPES });
    if (response.status === 404) return undefined;
    return requireStatus200(response, `${this.host}/${repository}`);
  }

  /**
   * Sends a GET request, following redirects and answering authentication challenges. An Authorization header is sent
   * only to the origin that requested it.
   * @param repository the repository to authorize for; if omitted, a 401 challenge is returned to the caller
   */
  private async follow(
    address: string,
    repository?: string,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<HttpResponse> {
    const start = new URL(address);
    const authorizations = new Map<string, string>();
    let url = start;
    for (let count = 1; ; count++) {
      const authorization = authorizations.get(url.origin);
      const isOwn = url.origin === start.origin;
      const response = await request(url.href, {
        ...this.transportFor(url),
        headers: { ...headers, ...(authorization ? { authorization } : {}) },
      });
      const { status, headers: received } = response;
      if (count === MAX_REQUESTS) return response;
      if (REDIRECT_STATUSES.includes(status) && received.location) {
        url = new URL(received.location, url);
        if (start.protocol === "https:" && url.protocol !== "https:")
          throw new UnexpectedResponse(status, `${this.host} (it redirects to ${url.host} without TLS)`);
      } else if (status === 401 && repository !== undefined && !authorization) {
        const granted = await this.authorize(url, response, repository, isOwn ? await this.loginFor(url) : undefined);
        if (!granted) return response;
        authorizations.set(url.origin, granted);
      } else return response;
    }
  }

  /**
   * Returns the transport options for a URL. For a host other than the registry, such as a CDN or token service, trusts
   * the system CAs in addition to the registry's private CA.
   */
  private transportFor({ hostname }: URL): TransportOptions {
    const { ca } = this.transport;
    const isOwn = hostname === new URL(`https://${this.host}`).hostname;
    return isOwn || !ca ? this.transport : { ...this.transport, ca: [ca, ...rootCertificates].join("\n") };
  }

  /** Returns the credentials for a URL. Like Docker, never sends a stored login unencrypted over a public network. */
  private async loginFor(url: URL): Promise<RegistryCredentials | undefined> {
    if (typeof this.credentials !== "function") return this.credentials;
    return url.protocol === "https:" || isPrivateUrl(url) ? (this.stored ??= this.credentials()) : undefined;
  }

  private async probe(): Promise<RegistryProbeResult> {
    try {
      return await this.probeBy("https");
    } catch (error) {
      if (error instanceof Unreachable && error.reason === "not-tls") return this.probeBy("http");
      throw error;
    }
  }

  private async probeBy(scheme: "https" | "http"): Promise<RegistryProbeResult> {
    const { status } = await this.follow(`${scheme}://${this.host}/v2/`);
    if (status !== 200 && status !== 401) throw new UnexpectedResponse(status, `${this.host}/v2/`);
    return { scheme, open: status === 200 };
  }

  /** The Authorization header that answers a challenge; undefined when the login is missing or refused. */
  private async authorize(
    url: URL,
    challenged: HttpResponse,
    repository: string,
    login: RegistryCredentials | undefined,
  ): Promise<string | undefined> {
    const challenges = parseChallenges(challenged.headers["www-authenticate"] ?? "");
    const basic = login && `Basic ${Buffer.from(`${login.username}:${login.password}`).toString("base64")}`;
    const bearer = challenges.find(({ scheme, parameters }) => scheme === "bearer" && parameters.realm)?.parameters;
    if (bearer === undefined) {
      if (challenges.some(({ scheme }) => scheme === "basic")) return basic;
      throw new UnexpectedResponse(401, `${url.host} (no supported authentication challenge)`);
    }

    const realm = new URL(bearer.realm);
    // The registry chooses its token service's URL (the realm). Refuse one that would get the password without TLS.
    if (url.protocol === "https:" && realm.protocol !== "https:")
      throw new UnexpectedResponse(401, `${url.host} (its token service ${realm.host} does not use TLS)`);
    // A registry mirror may rename the repository, so use the token scope that the mirror names in its WWW-Authenticate
    // header.
    const scope = (url.host !== this.host && bearer.scope) || `repository:${repository}:pull`;
    const wanted = { ...(bearer.service ? { service: bearer.service } : {}), scope };
    let options: RequestOptions = { headers: basic ? { authorization: basic } : {} };
    if (login?.username === OAUTH_REFRESH_TOKEN_USERNAME) {
      const form = { ...wanted, grant_type: "refresh_token", refresh_token: login.password, client_id: "gvfx" };
      const headers = { "content-type": "application/x-www-form-urlencoded" };
      options = { method: "POST", headers, body: new URLSearchParams(form).toString() };
    } else for (const [name, value] of Object.entries(wanted)) realm.searchParams.set(name, value);
    const response = await allowInDryRun("temporary", () =>
      request(realm.href, { ...this.transportFor(realm), ...options }),
    );
    if (response.status === 401 || response.status === 403) return undefined;
    const { token, access_token: accessToken } = tokenSchema.parse(requireJson(response, realm.host));
    return `Bearer ${token ?? accessToken ?? ""}`;
  }
}

/** Computes a manifest's digest from the response body, rather than trusting a header. */
function computeManifestDigest({ text }: HttpResponse): string {
  return `sha256:${createHash("sha256").update(text).digest("hex")}`;
}

function formatPlatform({ os, architecture }: z.infer<typeof platformSchema>): string {
  return `${os}/${architecture}`;
}

interface Challenge {
  readonly scheme: string;
  readonly parameters: Record<string, string>;
}

/**
 * Parses a WWW-Authenticate header (RFC 9110), such as `Bearer realm="…",service="…", Basic realm="…"`. Gitea and
 * Forgejo offer both schemes.
 */
function parseChallenges(header: string): readonly Challenge[] {
  const found: Challenge[] = [];
  for (const [, key, quoted, bare, scheme] of header.matchAll(/([\w-]+)\s*=\s*(?:"([^"]*)"|([^\s",]+))|([\w-]+)/g)) {
    if (scheme !== undefined) found.push({ scheme: scheme.toLowerCase(), parameters: {} });
    else if (found.length > 0) found.at(-1)!.parameters[key.toLowerCase()] = quoted ?? bare;
  }
  return found;
}
