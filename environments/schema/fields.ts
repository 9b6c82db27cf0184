/** Building blocks of the environment schema. Each field has an example value, which is shown in its error messages. */
import * as z from "zod";
import { isTailnetAddress } from "../../contracts/ip-range";
import { Duration, port, Size } from "../../contracts/units";

// An environment is parsed once: compiling a parser for each object costs more than it saves.
z.config({ jitless: true });

/** Attaches the example that an error about this field shows. */
export function withExample<T extends z.ZodType>(schema: T, example: unknown): T {
  return schema.meta({ ...schema.meta(), example }) as T;
}

function parsedStringSchema<T>(parse: (text: string) => T, example: string): z.ZodType<T, string> {
  const schema = z.string().transform((text, ctx) => {
    try {
      return parse(text);
    } catch (error) {
      ctx.addIssue({ code: "custom", message: (error as Error).message });
      return z.NEVER;
    }
  });
  return withExample(schema, example) as unknown as z.ZodType<T, string>;
}

export const duration = (example = "30s") => parsedStringSchema(Duration.parse, example);
export const size = (example = "512MiB") => parsedStringSchema(Size.parse, example);

export const portNumber = (example: number) =>
  withExample(
    z
      .number()
      .int()
      .min(1)
      .max(65_535)
      .transform((n) => port(n)),
    example,
  );

export const count = (example: number) => withExample(z.number().int().positive(), example);

/**
 * Returns the schema of a lower-case DNS label (RFC 1123), which Nomad, Consul, Vault and HCP Terraform all accept as a
 * name.
 */
export const dnsLabel = (example: string) =>
  withExample(
    z
      .string()
      .regex(
        /^[a-z]([a-z0-9-]{0,61}[a-z0-9])?$/,
        "must be a lower-case name of letters, digits and dashes that starts with a letter, at most 63 characters",
      ),
    example,
  );

/**
 * Returns the schema of a node or Nomad region name. It allows names that an existing cluster may have, if they fit in
 * DNS names and certificates.
 */
export const machineName = (example: string): z.ZodString =>
  withExample(
    z
      .string()
      .regex(
        /^(?=.{1,63}$)[A-Za-z0-9][\w-]*(\.[\w-]+)*$/,
        "must be a name of letters, digits, dots, dashes and underscores that starts with a letter or digit, at most 63 characters",
      ),
    example,
  );

/**
 * Returns the schema of a Nomad datacenter name. Nomad rejects only "*" and NUL; the other excluded characters would
 * need escaping in Terraform or on the nodes.
 */
export const nomadDatacenter = (example: string): z.ZodString =>
  withExample(z.string().regex(/^(?!.*[$%]\{)[^*"\\\p{Cc}]+$/u, 'must be a name without *, ", \\, ${ or %{'), example);

/** Returns the schema of a Consul datacenter name, which is converted to lower case, as Consul does. */
export const consulDatacenter = (example: string): z.ZodString =>
  withExample(
    z
      .string()
      .toLowerCase()
      .regex(/^[a-z0-9_-]+$/, "must be a name of letters, digits, dashes and underscores"),
    example,
  );

/** Returns the schema of an IPv4 address in the tailnet range, 100.64.0.0/10 (RFC 6598). */
export const tailnetAddress = (example: string) =>
  withExample(
    z
      .ipv4()
      .refine(
        isTailnetAddress,
        "must be a tailnet address, inside 100.64.0.0/10: anything else would be published outside the tailnet",
      ),
    example,
  );

export const url = (example: string, protocol: RegExp = /^https?$/) =>
  withExample(
    z.url({
      protocol,
      error: `must begin with ${protocol.test("http") ? "http:// or " : ""}https://, and name a host`,
    }),
    example,
  );

/**
 * Returns the schema of a URL that receives secrets. It must use HTTPS or a tailnet address, because tailnet traffic is
 * encrypted.
 */
const encryptedUrl = (example: string) =>
  withExample(
    z
      .url({ protocol: /^https?$/ })
      .refine(
        (text) => text.startsWith("https:") || !URL.canParse(text) || isTailnetAddress(new URL(text).hostname),
        "must be https, or http to a tailnet address: requests to it carry a token",
      ),
    example,
  );

/**
 * Returns the schema of an encrypted URL, or of `{ secret }` for a URL that must stay out of the repository and
 * Terraform state.
 */
export const urlOrSecret = (secret: string): z.ZodType<UrlSource, UrlSource> =>
  withExample(
    z.union([encryptedUrl("https://alerts.example.com/hooks/gvfx"), z.strictObject({ secret: z.literal(secret) })], {
      error: `must be an https URL, or { secret: "${secret}" }`,
    }),
    { secret },
  );
type UrlSource = string | { secret: string };

export const nonEmpty = (example: string) => withExample(z.string().min(1), example);

export const semver = (example: string) =>
  withExample(
    z.string().regex(/^\d+\.\d+\.\d+$/, "must be an exact version: a range would install different versions over time"),
    example,
  );

export const sha256 = () =>
  withExample(
    z.string().regex(/^[0-9a-f]{64}$/, "must be a SHA-256 sum: 64 lower-case hex digits"),
    "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855",
  );
