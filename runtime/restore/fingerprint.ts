/** Parses a database's fingerprint (row counts and hashes), and compares it with the backup's manifest. */
import * as z from "zod";
import { ProblemError } from "../../contracts/problem";
import type { BackupManifest } from "../../contracts/backup";
import { parseObjectReference, type ObjectStoreReference } from "./object-references";

export interface TableFingerprint {
  /** "database.schema.table", or the name of a table of Convex. */
  readonly name: string;
  readonly rows: number;
  /** Order-independent hash of all rows, as 32 hex digits. */
  readonly hash: string;
}

export interface DatabaseFingerprint {
  /** The Postgres server's `server_version`. */
  readonly version: string;
  readonly systemIdentifier: string;
  readonly databases: readonly string[];
  readonly tables: readonly TableFingerprint[];
  /**
   * How Convex stores its documents in Postgres: as the real "backend" or as the test "double" does. Undefined if
   * Convex's database does not exist.
   */
  readonly layout: "double" | "backend" | "unknown" | undefined;
  readonly convex: readonly TableFingerprint[];
  readonly references: readonly ObjectStoreReference[];
}

const rows = z.number().int().nonnegative();
const optionalString = z.string().nullish();
const lineSchema = z.discriminatedUnion("kind", [
  z.object({
    kind: z.literal("server"),
    version: z.string(),
    systemIdentifier: z.string(),
    databases: z.array(z.string()),
  }),
  z.object({ kind: z.literal("table"), database: z.string(), table: z.string(), rows, hash: z.string() }),
  z.object({ kind: z.literal("layout"), layout: z.enum(["double", "backend", "unknown"]) }),
  z.object({ kind: z.literal("convex"), table: z.string(), rows, hash: z.string() }),
  z.object({
    kind: z.literal("reference"),
    table: z.string(),
    id: z.string(),
    bucket: z.string(),
    key: optionalString,
    sha256: optionalString,
    size: optionalString,
  }),
]);
type FingerprintLine = z.infer<typeof lineSchema>;

/** Parses the JSON lines that the fingerprint SQL prints. @throws Error if the output is malformed */
export function parseFingerprint(lines: readonly string[]): DatabaseFingerprint {
  const parsed = lines
    .filter((line) => line !== "")
    .map((line): FingerprintLine => {
      try {
        return lineSchema.parse(JSON.parse(line));
      } catch {
        throw new Error(`unexpected response from Postgres: ${line.slice(0, 200)}`);
      }
    });
  const of = <K extends FingerprintLine["kind"]>(kind: K) =>
    parsed.filter((line): line is Extract<FingerprintLine, { kind: K }> => line.kind === kind);
  const [server] = of("server");
  if (!server) throw new ProblemError("no-fingerprint", {}, "Postgres exited before it reported its version");
  return {
    version: server.version,
    systemIdentifier: server.systemIdentifier,
    databases: server.databases,
    tables: of("table").map(({ database, table, rows, hash }) => ({ name: `${database}.${table}`, rows, hash })),
    layout: of("layout")[0]?.layout,
    convex: of("convex").map(({ table, rows, hash }) => ({ name: table, rows, hash })),
    references: of("reference").map(parseObjectReference),
  };
}

/**
 * Lists how the restored server differs from the backed-up one: system identifier, major version, or missing Convex
 * tables.
 */
export function findRestoredServerProblems(
  found: DatabaseFingerprint,
  { postgres }: Pick<BackupManifest, "postgres">,
  convexDatabase: string,
): string[] {
  const problems: string[] = [];
  if (found.systemIdentifier !== postgres.systemIdentifier)
    problems.push(
      `the restored server has the system identifier ${found.systemIdentifier}, but the backup records ${postgres.systemIdentifier}`,
    );
  if (majorVersion(found.version) !== majorVersion(postgres.version))
    problems.push(`the restored server is Postgres ${found.version}, but the backup records ${postgres.version}`);
  if (!found.databases.includes(convexDatabase))
    problems.push(`Convex's database ${convexDatabase} does not exist (found: ${found.databases.join(", ")})`);
  else if (found.layout === "unknown" || found.layout === undefined)
    problems.push(`the database ${convexDatabase} has no known Convex tables, so its files cannot be verified`);
  else if (found.convex.length === 0) problems.push(`Convex's database ${convexDatabase} has no Convex table`);
  return problems;
}

function majorVersion(version: string): string {
  return version.split(".")[0];
}
