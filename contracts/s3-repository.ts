/**
 * The parts of a restic S3 repository address. As in restic, the host comes first, and the bucket is always in the
 * path.
 */

export interface S3Repository {
  /** Scheme, host and port. */
  readonly endpoint: string;
  readonly bucket: string;
  /** Path inside the bucket, without a leading or trailing slash. May be empty. */
  readonly prefix: string;
}

const FORMAT_ERROR =
  "must be s3:host[:port]/bucket[/path] or s3:http(s)://host[:port]/bucket[/path], without credentials";
/** Matches a repository address. restic parses any address that begins with "s3:http" as a URL. */
const ADDRESS_PATTERN = /^s3:(https?:\/\/|\/\/|(?!http))([^/\s@?#]+)((?:\/[\w.-]+)*)\/?$/;
/**
 * Matches the bucket names that restic's S3 client accepts. Backblaze allows capitals, and Google allows underscores.
 */
const BUCKET_PATTERN = /^(?!.*(\.\.|\.-|-\.))(?!\d+(\.\d+){3}$)[A-Za-z0-9][\w.-]{1,61}[A-Za-z0-9]$/;
/** Endpoint host names of known S3 providers, used to detect virtual-hosted addresses (`<bucket>.<endpoint>`). */
const PROVIDER_ENDPOINTS: readonly RegExp[] = [
  /s3([.-](?!.*vpce)[\w.-]+)?\.(amazonaws\.com(\.cn)?|backblazeb2\.com|wasabisys\.com|scw\.cloud|cloud\.ovh\.net)/,
  /storage\.googleapis\.com/,
  /[0-9a-f]{32}(\.[a-z]+)?\.r2\.cloudflarestorage\.com/,
  /[\w-]+\.(digitaloceanspaces|vultrobjects|linodeobjects|your-objectstorage)\.com/,
];

/**
 * Parses a restic S3 repository address.
 * @throws Error with a message such as "has no host…", which the caller prefixes with the name of the setting
 */
export function parseS3Repository(text: string): S3Repository {
  const [, scheme, host, path] = ADDRESS_PATTERN.exec(text) ?? [];
  const endpoint = `${scheme === "http://" ? "http" : "https"}://${host}`;
  if (host === undefined || !URL.canParse(endpoint)) throw new Error(FORMAT_ERROR);
  if (!scheme.startsWith("http") && !/[.:]/.test(host))
    throw new Error(
      `has no host: restic would connect to a host named "${host}". Put your provider's endpoint first, as in s3:s3.amazonaws.com/${host}${path}`,
    );
  for (const { source } of PROVIDER_ENDPOINTS) {
    const [, named, provider] = new RegExp(`^(.+?)\\.(${source}(:\\d+)?)$`, "i").exec(host) ?? [];
    if (named)
      throw new Error(
        `has its bucket in the host name, but restic reads it from the path. Write s3:${scheme}${provider}/${named}${path}`,
      );
  }
  const [, bucket, ...folders] = path.split("/");
  if (bucket === undefined) throw new Error(FORMAT_ERROR);
  if (!BUCKET_PATTERN.test(bucket))
    throw new Error(
      `names the bucket "${bucket}", which restic refuses: use 3 to 63 letters, digits, dots, dashes and underscores, with a letter or digit at each end`,
    );
  return { endpoint, bucket, prefix: folders.join("/") };
}
