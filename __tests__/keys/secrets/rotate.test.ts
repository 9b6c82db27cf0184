/** `gvfx secrets rotate` and `restart` over doubles of Vault and of the jobs. */
import { parsed } from "../../command/support/parsed";
import { expectTranscript, WITHOUT_CONSUL, type Said } from "../../command/support/transcript";
import { SECRETS } from "../../../contracts/secrets";
import { JOBS } from "../../../contracts/services";
import { decryptAdminKey, parseInstanceSecret } from "../../../scripts/systems/convex/admin-key";
import { secretsCommand, type SecretsDependencies } from "../../../scripts/keys/secrets/command";
import { ROTATABLE_SECRETS } from "../../../scripts/keys/secrets/rotate";
import { environment } from "../../jobs/support/example-environment";
import { JobsDouble } from "./support/jobs-double";
import { KeyValueDouble } from "./support/vault-double";
import { useConsulDouble } from "../../procedure/support/consul-variables";

const withConsul = useConsulDouble();

let vault: KeyValueDouble;
let jobs: JobsDouble;
beforeEach(async () => {
  vault = new KeyValueDouble();
  jobs = new JobsDouble({
    [JOBS.postgres]: 1,
    [JOBS.objectstore]: 1,
    [JOBS.convex]: 1,
    [JOBS.api]: 2,
    [JOBS.frontend]: 2,
    [JOBS.rlService]: 2,
    [JOBS.guardian]: 1,
    [JOBS.worker]: 1,
  });
  await gvfxSecrets(["init"], { prompt: async (message) => `given for ${message.split(" ")[0]}` });
  for (const field of ["BINGX_API_KEY", "BINGX_SECRET_KEY"])
    await gvfxSecrets(["put", field, "--file", "x"], { readFile: () => `old ${field}` });
  jobs.stopped.length = 0;
});

async function gvfxSecrets(args: readonly string[], io: SecretsDependencies = {}): Promise<Said> {
  const [written, errorOutput]: string[][] = [[], []];
  const logError = (text: string) => void errorOutput.push(text);
  process.exitCode = undefined;
  const before = vault.values();
  try {
    await parsed(
      secretsCommand(() => environment, {
        variables: withConsul(),
        write: (text) => written.push(text),
        logError,
        store: () => vault.store,
        restarter: () => jobs,
        prompt: undefined,
        ...io,
      }),
      [...args],
      logError,
    );
    const said = { written: written.join("\n"), errorOutput: errorOutput.join("\n"), status: process.exitCode };
    for (const value of [...before, ...vault.values()]) expect(said.written + said.errorOutput).not.toContain(value);
    return said;
  } finally {
    process.exitCode = undefined;
  }
}

/** Runs the command, and compares its output with the transcript's scene. @returns its exit status */
async function scene(title: string, args: readonly string[], io?: SecretsDependencies): Promise<unknown> {
  const said = await gvfxSecrets(args, io);
  expectTranscript(`secrets ${args[0]}`, args.slice(1), said, [WITHOUT_CONSUL], title);
  return said.status;
}

/** Returns the jobs whose replicas were stopped, in order, each once. */
const order = (): string[] => [...new Set(jobs.stopped.map((id) => id.replace(/-\d+$/, "")))];

test.each(ROTATABLE_SECRETS.map(({ field }) => field))(
  "rotating %s stores a new value and restarts exactly the jobs that read it, or is refused if the secret has no value yet",
  async (field) => {
    const before = new Map(SECRETS.map((secret) => [secret.field, vault.field(secret.field)]));
    const said = await gvfxSecrets(["rotate", field], { prompt: async () => "a new value" });
    if (before.get(field) === undefined) {
      expect([said.status, jobs.stopped]).toEqual([2, []]);
      expectTranscript("secrets rotate", [field], said, [WITHOUT_CONSUL, [field, "‹field›"]], "not in Vault yet");
      return;
    }
    const written = SECRETS.filter((secret) => vault.field(secret.field) !== before.get(secret.field));
    expect([said.status, written.map((secret) => secret.field)]).toEqual([0, expect.arrayContaining([field])]);
    const readers = Object.values(JOBS).filter((job) => written.some((secret) => secret.readers.includes(job)));
    expect(order().sort()).toEqual(readers.filter((job) => jobs.copiesOf.has(job)).sort());
    expect(said.errorOutput?.includes(JOBS.backup)).toBe(readers.includes(JOBS.backup));
  },
);

test("rotating the database password restarts Postgres, then the API one replica at a time, and the worker last", async () => {
  await scene("", ["rotate", "APP_DB_PASSWORD"]);
  expect(order()).toEqual(["gvfx-postgres", "gvfx-api", "gvfx-worker"]);
  expect(jobs.fewest.get(JOBS.api)).toBe(1);
  expect(vault.field("TIMESCALE_URL")).toContain(vault.field("APP_DB_PASSWORD"));
});

test("when several jobs read a rotated secret, their replicas are restarted one at a time, round-robin across the jobs", async () => {
  await gvfxSecrets(["rotate", "API_TOKEN"]);
  expect(jobs.stopped.map((id) => id.replace(/-\d+$/, ""))).toEqual([
    "gvfx-api",
    "gvfx-frontend",
    "gvfx-guardian",
    "gvfx-api",
    "gvfx-frontend",
  ]);
});

test("rotating several secrets in one command stores them all, and restarts each replica that reads them only once", async () => {
  await gvfxSecrets(["rotate", "BINGX_API_KEY", "BINGX_SECRET_KEY"], { prompt: async (message) => `new ${message}` });
  expect(jobs.stopped).toHaveLength(3);
  expect([vault.field("BINGX_API_KEY"), vault.field("BINGX_SECRET_KEY")]).toEqual([
    "new BINGX_API_KEY:",
    "new BINGX_SECRET_KEY:",
  ]);
});

test("rotate --dotenv reads several new values from one file with comments and quotes, even for a secret that it could generate", async () => {
  const file =
    "# of the exchange\nBINGX_API_KEY=from-file-1\nexport BINGX_SECRET_KEY='from file 2'\nAPI_TOKEN=from-file-3\nPORT=8787\n";
  expect(
    (
      await gvfxSecrets(
        ["rotate", "BINGX_API_KEY", "BINGX_SECRET_KEY", "API_TOKEN", "BACKUP_STORE_SECRET", "--dotenv", "-"],
        { readInput: () => file },
      )
    ).status,
  ).toBe(0);
  expect(["BINGX_API_KEY", "BINGX_SECRET_KEY", "API_TOKEN"].map((field) => vault.field(field))).toEqual([
    "from-file-1",
    "from file 2",
    "from-file-3",
  ]);
  expect((await gvfxSecrets(["rotate", "API_TOKEN", "--file", "-"], { readInput: () => "given" })).status).toBe(0);
  expect(vault.field("API_TOKEN")).toBe("given");
});

test.each([
  ["a file that lacks one", 2, "BINGX_API_KEY", "ALERT_TOKEN", "BINGX_SECRET_KEY"],
  ["a file that comes with --file", 1, "BINGX_API_KEY", "--file", "-"],
])("rotate --dotenv refuses %s, and neither writes a secret nor restarts a job", async (title, expected, ...args) => {
  const before = vault.values();
  const readInput = () => "BINGX_API_KEY=other\nBINGX_SECRET_KEY=\n";
  const status = await scene(title, ["rotate", ...args, "--dotenv", "-"], { readInput });
  expect([status, jobs.stopped, vault.values()]).toEqual([expected, [], before]);
});

test("rotating a secret also regenerates the secrets derived from it, such as the Convex admin key", async () => {
  await gvfxSecrets(["rotate", "INSTANCE_SECRET"]);
  expect(
    decryptAdminKey(vault.field("CONVEX_ADMIN_KEY")!, parseInstanceSecret(vault.field("INSTANCE_SECRET")!))?.instance,
  ).toBe(environment.dataPlane.convexInstance);
});

test("rotating the backup key keeps up to five previous keys, and immediately starts a backup with the new one", async () => {
  const before = vault.field("BACKUP_KEY")!;
  await scene("the backups' key", ["rotate", "BACKUP_KEY"]);
  const second = vault.field("BACKUP_KEY")!;
  expect(vault.paths.get("ops/backup")!.fields).toEqual({ BACKUP_KEY: second, BACKUP_KEY_BEFORE: before });
  expect(jobs.ranNow).toEqual([JOBS.backup]);
  // A failed run in between has left the repository on the first key.
  await gvfxSecrets(["rotate", "BACKUP_KEY"]);
  expect(vault.paths.get("ops/backup")!.fields).toEqual({
    BACKUP_KEY: vault.field("BACKUP_KEY"),
    BACKUP_KEY_BEFORE: `${second}\n${before}`,
  });
  for (let n = 0; n < 9; n++) await gvfxSecrets(["rotate", "BACKUP_KEY"]);
  expect(vault.paths.get("ops/backup")!.fields.BACKUP_KEY_BEFORE.split("\n")).toHaveLength(5);
});

test("a replica that stays unhealthy stops the remaining restarts, which are listed with the command that resumes them", async () => {
  jobs.broken = JOBS.api;
  expect([await scene("a copy that does not become well", ["rotate", "API_TOKEN"]), order()]).toEqual([
    2,
    ["gvfx-api"],
  ]);
  expect(jobs.stopped).toHaveLength(1);
  jobs.broken = undefined;
  jobs.copiesOf.set(JOBS.api, [
    { id: "gvfx-api-90", healthyAt: 0 },
    { id: "gvfx-api-91", healthyAt: 0 },
  ]);
  await scene("", ["restart", "gvfx-api", "gvfx-frontend", "gvfx-guardian"]);
});

test("an interrupted rotation finishes the current restart, starts no other, and prints the command that restarts the remaining jobs", async () => {
  const stop = jobs.stop.bind(jobs);
  jobs.stop = async (id) => {
    await stop(id);
    if (jobs.stopped.length === 1) process.emit("SIGINT");
  };
  const status = await scene("interrupted in a restart", ["rotate", "API_TOKEN", "BACKUP_KEY"]);
  expect([status, jobs.stopped.length, jobs.ranNow]).toEqual([130, 1, []]);
  expect((await gvfxSecrets(["restart", "gvfx-api", "gvfx-frontend", "gvfx-guardian"])).status).toBe(0);
});

test("a rotation that is interrupted during its initial health checks writes no secret and restarts nothing", async () => {
  const before = vault.values();
  const copies = jobs.listReplicas.bind(jobs);
  jobs.listReplicas = (job) => {
    process.emit("SIGINT");
    return copies(job);
  };
  const status = await scene("interrupted while it still looks", ["rotate", "API_TOKEN"]);
  expect([status, vault.values(), jobs.stopped]).toEqual([130, before, []]);
});

test("a rotation of API_TOKEN and BACKUP_KEY that is interrupted during the last restart exits with 130 and starts no backup", async () => {
  jobs.copiesOf.delete(JOBS.frontend);
  jobs.copiesOf.delete(JOBS.guardian);
  jobs.copiesOf.set(JOBS.api, [{ id: "gvfx-api-80", healthyAt: 0 }]);
  const stop = jobs.stop.bind(jobs);
  jobs.stop = async (id) => {
    await stop(id);
    process.emit("SIGINT");
  };
  const status = await scene("interrupted in the last restart", ["rotate", "API_TOKEN", "BACKUP_KEY"]);
  expect([status, jobs.ranNow]).toEqual([130, []]);
});

test.each<[string, readonly string[], string]>([
  [
    "a value of the data plane's in a file of lines",
    ["rotate", "BACKUP_KEY", "BINGX_API_KEY", "--dotenv", "-"],
    "BACKUP_KEY=kept-in-a-safe\nBINGX_API_KEY=x\n",
  ],
  ["a value of the data plane's in a file", ["rotate", "APP_DB_PASSWORD", "--file", "-"], "p@ss/1"],
])(
  "rotate refuses a supplied value for a secret that it must generate itself, and changes nothing: %s",
  async (title, args, input) => {
    const before = vault.values();
    const status = await scene(title, args, { readInput: () => input });
    expect([status, vault.values(), jobs.stopped]).toEqual([2, before, []]);
  },
);

test.each(["abc#def", "a$b", "'it'\\''s'", '"a\\"b"', "two words", "'a'# no comment", '"unclosed'])(
  "rotate --dotenv refuses a value that .env parsers interpret differently, and changes nothing: %s",
  async (value) => {
    const before = vault.values();
    const args = ["rotate", "BINGX_API_KEY", "BINGX_SECRET_KEY", "--dotenv", "-"];
    const readInput = () => `BINGX_SECRET_KEY=sound\nexport BINGX_API_KEY=${value}\n`;
    const status = await scene("a line that programs read differently", args, { readInput });
    expect([status, vault.values(), jobs.stopped]).toEqual([2, before, []]);
  },
);

test("nothing is written or restarted while a replica is unhealthy", async () => {
  jobs.copiesOf.get(JOBS.frontend)![0].healthyAt = Infinity;
  const before = vault.field("API_TOKEN");
  const status = await scene("with an unhealthy replica", ["rotate", "API_TOKEN"]);
  expect([status, jobs.stopped, vault.field("API_TOKEN")]).toEqual([2, [], before]);
});

test("a replica that is unplaced or not running counts as unhealthy", async () => {
  jobs.copiesOf.set(JOBS.api, [
    { id: "gvfx-api-1", healthyAt: 0 },
    { id: "", healthyAt: Infinity },
  ]);
  await scene("a copy that Nomad has not placed", ["rotate", "BINGX_API_KEY"], { prompt: async () => "new" });
  expect(jobs.stopped).toEqual([]);
});

test("a rotation is refused if a job that reads only a derived secret, such as the database URL, is unhealthy", async () => {
  jobs.copiesOf.get(JOBS.worker)![0].healthyAt = Infinity;
  const before = vault.field("APP_DB_PASSWORD");
  await scene("readers of what follows from a secret", ["rotate", "APP_DB_PASSWORD"]);
  expect(vault.field("APP_DB_PASSWORD")).toBe(before);
});

test("the backup key is not rotated while a backup runs", async () => {
  jobs.busy = JOBS.backup;
  await scene("while a backup runs", ["rotate", "BACKUP_KEY"]);
  expect(vault.paths.get("ops/backup")!.fields.BACKUP_KEY_BEFORE).toBeUndefined();
});

test("secrets restart reports a failure if no worker acquires the lease after the worker is restarted", async () => {
  jobs.stop = async (id) => {
    jobs.stopped.push(id);
    jobs.copiesOf.set(JOBS.worker, [{ id: "gvfx-worker-99", healthyAt: 0 }]);
    jobs.holder = undefined;
  };
  await scene("the lease that nobody takes", ["restart", JOBS.worker]);
});

test("secrets restart restarts the standby worker in Nomad even while the legacy deployment has the worker lease", async () => {
  jobs.holder = undefined;
  expect((await gvfxSecrets(["restart", JOBS.worker])).status).toBe(0);
  expect(order()).toEqual([JOBS.worker]);
});

test("rotate reports every secret that it cannot rotate in one error, restart refuses an unknown job, and nothing is restarted", async () => {
  await scene("what cannot be rotated", ["rotate", "TIMESCALE_URL", "AWS_ACCESS_KEY_ID", "NO_SUCH_THING"]);
  await scene("no such job", ["restart", "gvfx-nothing"]);
  expect(jobs.stopped).toEqual([]);
});
