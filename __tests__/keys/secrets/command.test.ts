/** `gvfx secrets` over a double of Vault's key-value engine. */
import { parsed } from "../../command/support/parsed";
import { expectTranscript, type Said } from "../../command/support/transcript";
import { SECRETS } from "../../../contracts/secrets";
import { decryptAdminKey, parseInstanceSecret } from "../../../scripts/systems/convex/admin-key";
import { secretsCommand, type SecretsDependencies } from "../../../scripts/keys/secrets/command";
import { environment } from "../../jobs/support/example-environment";
import { KeyValueDouble } from "./support/vault-double";

let vault: KeyValueDouble;
beforeEach(() => {
  vault = new KeyValueDouble();
});

async function gvfxSecrets(args: readonly string[], io: SecretsDependencies = {}): Promise<Said> {
  const [written, errorOutput]: string[][] = [[], []];
  const logError = (text: string) => void errorOutput.push(text);
  process.exitCode = undefined;
  try {
    await parsed(
      secretsCommand(() => environment, {
        variables: {},
        write: (text) => written.push(text),
        logError,
        store: () => vault.store,
        prompt: undefined,
        ...io,
      }),
      [...args],
      logError,
    );
    const said = { written: written.join("\n"), errorOutput: errorOutput.join("\n"), status: process.exitCode };
    // No command ever shows a value.
    for (const value of vault.values()) expect(said.written + said.errorOutput).not.toContain(value);
    return said;
  } finally {
    process.exitCode = undefined;
  }
}

/** Runs the command, and compares its output with the transcript's scene. @returns its exit status */
async function scene(title: string, args: readonly string[], io?: SecretsDependencies): Promise<unknown> {
  const said = await gvfxSecrets(args, io);
  expectTranscript(`secrets ${args[0]}`, args.slice(1), said, [], title);
  return said.status;
}

const OPERATORS = ["ALERT_TOKEN", "BACKUP_S3_KEY_ID", "BACKUP_S3_SECRET_KEY"];
const required = SECRETS.filter(
  (secret) => secret.required || ["BACKUP_S3_KEY_ID", "BACKUP_S3_SECRET_KEY"].includes(secret.field),
).map(({ field }) => field);

test("with an empty Vault, secrets check lists each job that cannot start, its missing secrets and the command to add them", async () => {
  expect(await scene("", ["check"])).toBe(1);
  expect(vault.writes).toEqual([]);
});

test("init without a terminal generates what it can, and lists the secrets that the operator must supply", async () => {
  expect(await scene("", ["init"])).toBe(1);
  for (const { field, origin } of SECRETS)
    if (required.includes(field))
      expect([field, vault.field(field) !== undefined]).toEqual([field, origin !== "operator"]);
  // A template waits indefinitely for a missing path, even the worker's, whose secrets are all optional.
  expect(vault.paths.get("app/worker")).toEqual({ fields: {}, version: 1 });
});

test("init derives the database URL from the database password, and the Convex admin key from the instance secret", async () => {
  await gvfxSecrets(["init"]);
  expect(vault.field("TIMESCALE_URL")).toBe(
    `postgres://gvfx:${vault.field("APP_DB_PASSWORD")}@gvfx-postgres.service.consul:5432/gvfx`,
  );
  expect(
    decryptAdminKey(vault.field("CONVEX_ADMIN_KEY")!, parseInstanceSecret(vault.field("INSTANCE_SECRET")!))?.instance,
  ).toBe(environment.dataPlane.convexInstance);
});

test("init on a terminal prompts without echo for the remaining secrets; a second run prompts for and writes nothing", async () => {
  const questions: string[] = [];
  const prompt = async (message: string) => {
    questions.push(message);
    return `given-${questions.length}`;
  };
  expect((await gvfxSecrets(["init"], { prompt })).status).toBe(0);
  expect(questions.map((question) => question.split(" ")[0]).sort()).toEqual([...OPERATORS].sort());
  const writes = vault.writes.length;
  expect(new Set(vault.writes).size).toBe(writes);
  expect((await gvfxSecrets(["init"], { prompt })).status).toBe(0);
  expect([vault.writes.length, questions.length]).toEqual([writes, OPERATORS.length]);
});

test("secrets init keeps existing values, and leaves unrelated fields at the same Vault path unchanged", async () => {
  vault.paths.set("app/trading", { fields: { BINGX_API_KEY: "kept-by-init" }, version: 7 });
  vault.paths.set("data/postgres-app", {
    fields: { APP_DB_PASSWORD: "also-kept-by-init", "of somebody else": "not-ours-at-all" },
    version: 2,
  });
  await gvfxSecrets(["init"]);
  expect(vault.field("BINGX_API_KEY")).toBe("kept-by-init");
  expect(vault.paths.get("data/postgres-app")!.fields).toEqual({
    APP_DB_PASSWORD: "also-kept-by-init",
    "of somebody else": "not-ours-at-all",
  });
  expect(vault.field("TIMESCALE_URL")).toContain("also-kept-by-init");
});

test("while a Vault path is soft-deleted, init writes nothing, check suggests undelete, and put can store a new value", async () => {
  await gvfxSecrets(["init"], { prompt: async () => "given-value" });
  vault.paths.set("ops/backup", { fields: {}, version: 4, deleted: true });
  vault.writes.length = 0;
  expect(await scene("a soft-deleted path", ["init"])).toBe(2);
  expect(vault.writes).toEqual([]);
  expect((await gvfxSecrets(["check"])).written).toMatch(/BACKUP_KEY .*undelete -mount=gvfx -versions=4 ops\/backup/);
  expect(await scene("a soft-deleted path", ["put", "BACKUP_KEY", "--file", "-"], { readInput: () => "own-key" })).toBe(
    0,
  );
  expect(vault.field("BACKUP_KEY")).toBe("own-key");
});

test("init regenerates a secret that was destroyed in Vault, and recreates a destroyed path that has only optional fields as empty", async () => {
  const deleted = { fields: {}, version: 4, deleted: true, destroyed: true };
  for (const path of ["data/postgres", "app/worker"]) vault.paths.set(path, deleted);
  await gvfxSecrets(["init"]);
  expect(vault.field("POSTGRES_PASSWORD")).toMatch(/^\w{20,}/);
  expect(vault.paths.get("app/worker")).toEqual({ fields: {}, version: 5 });
});

test("a database password that the operator supplies is percent-encoded in the derived database URL", async () => {
  await gvfxSecrets(["init"]);
  await gvfxSecrets(["put", "APP_DB_PASSWORD", "--overwrite", "--file", "-"], { readInput: () => "p@ss/w:rd" });
  expect(vault.field("TIMESCALE_URL")).toContain(":p%40ss%2Fw%3Ard@");
});

test.each(["APP_DB_PASSWORD", "CONVEX_DB_PASSWORD"])(
  "put refuses a value of %s that contains a space, which would not survive encoding in the database URL",
  async (field) => {
    const { status, errorOutput } = await gvfxSecrets(["put", field, "--file", "-"], { readInput: () => "two words" });
    expect([status, vault.writes]).toEqual([2, []]);
    expect(errorOutput).toContain(`${field} contains a space`);
  },
);

test("a password that goes into no URL may contain a space", async () => {
  await gvfxSecrets(["put", "POSTGRES_PASSWORD", "--file", "-"], { readInput: () => "two words" });
  expect(vault.field("POSTGRES_PASSWORD")).toBe("two words");
});

test("secrets check passes without the image registry's credentials, because no job reads them from the secret store", async () => {
  await gvfxSecrets(["init"], { prompt: async () => "given-value" });
  expect(vault.paths.has("ops/registry")).toBe(false);
  expect((await gvfxSecrets(["check"])).status).toBe(0);
});

test("a value derived from a changed secret is stale, and init regenerates it", async () => {
  await gvfxSecrets(["init"], { prompt: async () => "given-value" });
  const { version } = vault.paths.get("data/postgres-app")!;
  vault.paths.set("data/postgres-app", { fields: { APP_DB_PASSWORD: "changed-by-hand" }, version: version + 1 });
  expect(await scene("what follows from a secret that somebody changed", ["check"])).toBe(1);
  await gvfxSecrets(["init"]);
  expect(vault.field("TIMESCALE_URL")).toContain("changed-by-hand");
});

test("init --dotenv imports app and operator secrets from the legacy .env file, keeps existing values, and skips its database credentials", async () => {
  await gvfxSecrets(["put", "BINGX_API_KEY", "--file", "-"], { readInput: () => "in-vault-before" });
  const legacy = [
    "API_TOKEN=of-legacys-callers",
    "BINGX_API_KEY=of-legacy",
    'TELEGRAM_SESSION="1BQ=="',
    "BINANCE_API_KEY=",
    "PORT=8787",
    "POSTGRES_PASSWORD=of-legacys-postgres",
    "TIMESCALE_URL=postgres://legacy",
    "REGISTRY_USERNAME=robot",
  ].join("\n");
  await scene("legacy's .env", ["init", "--dotenv", "/legacy/.env"], { readFile: () => legacy });
  expect(
    ["API_TOKEN", "BINGX_API_KEY", "TELEGRAM_SESSION", "REGISTRY_USERNAME", "BINANCE_API_KEY"].map((field) =>
      vault.field(field),
    ),
  ).toEqual(["of-legacys-callers", "in-vault-before", "1BQ==", "robot", undefined]);
  expect([vault.field("POSTGRES_PASSWORD"), vault.field("TIMESCALE_URL")].join()).not.toContain("legacy");
});

describe("put", () => {
  const put = (args: readonly string[], io: SecretsDependencies = {}) => gvfxSecrets(["put", ...args], io);

  test("prompts without echo", async () => {
    expect((await put(["ALERT_TOKEN"], { prompt: async () => "typed-unseen" })).status).toBe(0);
    expect(vault.field("ALERT_TOKEN")).toBe("typed-unseen");
  });

  test("reads a file, without the line break at its end", async () => {
    await put(["ALERT_TOKEN", "--file", "/secret"], { readFile: () => "from-a-file\n" });
    expect(vault.field("ALERT_TOKEN")).toBe("from-a-file");
  });

  test("copies a secret from another Vault, where its field may have the same or a different name", async () => {
    const otherVault = () => ({
      readFields: async (path: string) =>
        path === "secret/trading/bingx" ? { BINGX_API_KEY: "from-another-vault", key: "by-another-name" } : undefined,
    });
    await put(["BINGX_API_KEY", "--from-vault", "https://other.example.com", "--from", "secret/trading/bingx"], {
      otherVault,
    });
    expect(vault.field("BINGX_API_KEY")).toBe("from-another-vault");
    await put(
      [
        "BINGX_API_KEY",
        "--overwrite",
        "--from-vault",
        "https://other.example.com",
        "--from",
        "secret/trading/bingx#key",
      ],
      { otherVault },
    );
    expect(vault.field("BINGX_API_KEY")).toBe("by-another-name");
    await scene(
      "another Vault that lacks it",
      ["put", "BINGX_SECRET_KEY", "--from-vault", "https://other.example.com", "--from", "secret/trading/bingx"],
      { otherVault },
    );
    expect(vault.field("BINGX_SECRET_KEY")).toBeUndefined();
  });

  test("also writes the secrets derived from the given one, such as the database URL from its password", async () => {
    await scene("", ["put", "APP_DB_PASSWORD", "--file", "-"], { readInput: () => "of-the-app" });
    expect(vault.field("TIMESCALE_URL")).toContain("of-the-app");
  });

  test.each([
    ["a field that there is not", "ALERT_TOKN"],
    ["one that follows from others", "TIMESCALE_URL"],
    ["nobody to ask", "ALERT_TOKEN"],
    ["nothing given", "ALERT_TOKEN", "--file", "-"],
    ["another Vault without a place in it", "ALERT_TOKEN", "--from-vault", "https://a"],
    ["a place that is none", "ALERT_TOKEN", "--from-vault", "https://a", "--from", "b"],
    ["another Vault without its token", "ALERT_TOKEN", "--from-vault", "https://a", "--from", "b/c"],
  ])("secrets put refuses an invalid invocation and writes nothing: %s", async (title, ...args) => {
    expect([await scene(title, ["put", ...args], { readInput: () => "\n" }), vault.writes]).toEqual([2, []]);
  });

  test("refuses a file together with another Vault", async () => {
    const args = ["put", "ALERT_TOKEN", "--file", "-", "--from-vault", "https://a", "--from", "a/b"];
    expect([await scene("two ways at once", args), vault.writes]).toEqual([1, []]);
  });

  test("replaces an existing value only with --overwrite", async () => {
    vault.paths.set("ops/alert", { fields: { ALERT_TOKEN: "the-one-before" }, version: 1 });
    const status = await scene("a value that is there", ["put", "ALERT_TOKEN"], {
      prompt: async () => "the-one-after",
    });
    expect([status, vault.field("ALERT_TOKEN")]).toEqual([2, "the-one-before"]);
    await put(["ALERT_TOKEN", "--overwrite"], { prompt: async () => "the-one-after" });
    expect(vault.field("ALERT_TOKEN")).toBe("the-one-after");
  });
});

test("put fails and writes nothing if another client changes the same Vault path concurrently", async () => {
  vault.racedAt = "ops/alert";
  const status = await scene("a path that somebody else changes", ["put", "ALERT_TOKEN"], {
    prompt: async () => "late",
  });
  expect([status, vault.field("ALERT_TOKEN")]).toEqual([2, undefined]);
});

test("if put stores a password but fails to write the URL derived from it, a later init writes that URL", async () => {
  await gvfxSecrets(["init"]);
  vault.racedAt = "app/trading";
  const args = ["put", "APP_DB_PASSWORD", "--overwrite", "--file", "-"];
  expect(await scene("a failure between two paths", args, { readInput: () => "the-new-password" })).toBe(2);
  vault.racedAt = undefined;
  await gvfxSecrets(["init"]);
  expect(vault.field("TIMESCALE_URL")).toContain("the-new-password");
});

test("a path that the token may not read is reported, and never overwritten", async () => {
  for (const { path } of SECRETS) vault.unreadable.add(path);
  expect((await gvfxSecrets(["check"])).status).toBe(2);
  await scene("what the token may not read", ["put", "ALERT_TOKEN"], { prompt: async () => "over-the-unknown" });
  expect(vault.writes).toEqual([]);
});

test("check --json lists each secret with its state, and prints no value", async () => {
  await gvfxSecrets(["init"]);
  const { written } = await gvfxSecrets(["check", "--json"]);
  const { secrets } = JSON.parse(written) as { secrets: { field: string; state: string }[] };
  expect(secrets.map(({ field }) => field)).toEqual(SECRETS.map(({ field }) => field));
  expect(secrets.find(({ field }) => field === "ALERT_TOKEN")!.state).toBe("missing");
});
