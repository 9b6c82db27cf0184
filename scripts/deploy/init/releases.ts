/** Fetches the checksums of Nomad's and Consul's release archives from HashiCorp or a mirror. */
import { compareVersions } from "../../../contracts/versions";
import { UserError } from "../../command/errors";
import { request, requireStatus200 } from "../../systems/http";

const MAX_REDIRECTS = 5;

/** Fetches a URL and returns the response body as text. */
export type TextDownloader = (url: string) => Promise<string>;

/** Fetches a URL as text. Follows redirects, since the request carries no credentials, but never from https to http. */
export const downloadText: TextDownloader = async (first) => {
  let url = first;
  for (let redirects = 0; ; redirects++) {
    const response = await request(url);
    const { location } = response.headers;
    const next = location && response.status >= 300 && response.status < 400 ? new URL(location, url).href : undefined;
    if (!next || redirects === MAX_REDIRECTS || (url.startsWith("https:") && !next.startsWith("https:")))
      return requireStatus200(response, "the server").text;
    url = next;
  }
};

/**
 * Returns an archive's checksum from the SHA256SUMS file next to it.
 * @throws UserError if that file cannot be read or does not list the archive
 */
export async function fetchReleaseChecksum(
  get: TextDownloader,
  program: string,
  version: string,
  archive: string,
): Promise<string> {
  const url = new URL(`${program}_${version}_SHA256SUMS`, archive).href;
  const file = new URL(archive).pathname.split("/").at(-1);
  const refuse = (reason: string): never => {
    throw new UserError(
      `The checksum of ${file} is unknown: ${reason}. Nodes do not install an archive without a checksum.\n` +
        `Fix: name a mirror with --releases URL, or add --set versions.${program}.sha256=CHECKSUM`,
    );
  };
  const text = await get(url).catch((error: Error) => refuse(`${url} could not be read (${error.message})`));
  const entries = text.split("\n").map((line) => /^([0-9a-f]{64}) [ *](.+)$/i.exec(line.trim()));
  return entries.find((entry) => entry?.[2] === file)?.[1].toLowerCase() ?? refuse(`${url} does not list it`);
}

/** Sorts versions oldest first, and strips suffixes such as "-dev" or "+ent". */
export function sortVersions(versions: readonly string[]): string[] {
  return versions.map((version) => version.replace(/^v|[-+].*$/g, "")).sort(compareVersions);
}
