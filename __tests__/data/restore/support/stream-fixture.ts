/**
 * Two nodes as local folders, with a real base backup and stream on server-2. Docker, MinIO's client, ssh, cp and Nomad
 * are doubles.
 */
import { Command } from "commander";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { chmodSync, cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { BackupManifest } from "../../../../contracts/backup";
import type { StreamRecoveryPoint } from "../../../../contracts/backup-stream";
import { UNPINNED_IMAGES } from "../../../../contracts/images";
import { port } from "../../../../contracts/units";
import { silentProgress } from "../../../../scripts/command/progress";
import { restoreCommands } from "../../../../scripts/data/restore/command";
import type { RestoreReport } from "../../../../scripts/data/restore/actions/report";
import type { RestoreClients } from "../../../../scripts/data/restore/restore-access";
import type { JobFacts } from "../../../../scripts/data/restore/types";
import { parsed } from "../../../command/support/parsed";
import { HALTED } from "../../../trading/support/observed";
import { environment } from "../../../jobs/support/example-environment";
import { createCheapRepository } from "../../backup/support/cheap-repository";
import { CP_LOSING_RACES } from "../../backup/support/restic-task";
import { HAS_RESTIC, POSTGRES_BIN, storeSnapshot, type Backup, type RunningServer } from "./backup-fixture";

export const missing = !POSTGRES_BIN
  ? " (skipped: no Postgres server here)"
  : !HAS_RESTIC
    ? " (skipped: no restic here)"
    : "";
export const KEY = "the-key-of-the-backups";
export const STREAM = "s1";
const BASE_RUN = "run";

let folder: string;
/** The jobs that the Nomad double reports. */
export const registeredJobs: JobFacts[] = [];
export const at = (...path: string[]): string => join(folder, ...path);
export const live = (...path: string[]): string => at("server-2/gvfx-backup/stream", STREAM, ...path);
const variables = (): Record<string, string | undefined> => ({
  PATH: `${at("programs")}:${process.env.PATH}`,
  DOCKER_DOUBLE: at("engine"),
  POSTGRES_BIN,
});
export const sh = (text: string): string[] =>
  execFileSync("sh", ["-s"], { input: text, env: variables(), encoding: "utf8", stdio: "pipe" }).trim().split("\n");

export function put(path: string, content: string): void {
  mkdirSync(join(path, ".."), { recursive: true });
  writeFileSync(path, content);
}

/** Mirrors an object, and inserts the row that names it. */
export function upload({ sql }: RunningServer, name: string, modified = new Date()): void {
  const content = `content of ${name}`;
  const sha256 = createHash("sha256").update(content).digest("hex");
  const file = live("objects", `${modified.getTime()}-${sha256.slice(0, 16)}`);
  const size = content.length;
  put(file, content);
  put(
    `${file}.json`,
    JSON.stringify({ bucket: "convex-files", key: `instance/${name}`, versionId: "v", modified, size, sha256 }),
  );
  sql(`INSERT INTO documents_1 VALUES ('${name}', 0, '${JSON.stringify({ storageKey: name, sha256, size })}')`);
}

export async function restore(...args: string[]): Promise<{ code: unknown; report: RestoreReport; errors: string }> {
  const env = { ...environment, nodes: environment.nodes.map((node) => ({ ...node, volumesRoot: at(node.name) })) };
  const access: RestoreClients = {
    images: UNPINNED_IMAGES,
    references: ["restic"],
    machine: (name) => ({ name, user: "root", host: "127.0.0.1", port: port(22), hostKey: "ssh-ed25519 AAAA" }),
    repository: async () => ({ image: "restic", key: KEY, place: { kind: "local", volumesRoot: at("server-2") } }),
    objectstore: async () => ({ rootUser: "root", rootPassword: "password" }),
    jobs: () => ({
      facts: async () => registeredJobs,
      stop: async () => {},
      start: async () => {},
      stopBackups: async () => [],
    }),
    recordHalt: async () => undefined,
    haltTrading: async () => HALTED,
    sshVariables: variables(),
  };
  const [output, errors]: string[][] = [[], []];
  const program = new Command();
  for (const command of restoreCommands(() => env, {
    variables: {},
    access: () => access,
    progress: silentProgress,
    reports: at("reports"),
    write: (text) => void output.push(text),
    logError: (text) => void errors.push(text),
  }))
    program.addCommand(command);
  await parsed(program, ["restore", "--json", ...args], (text) => void errors.push(text));
  const code = process.exitCode;
  process.exitCode = undefined;
  return { code, report: JSON.parse(output.join("") || "{}") as RestoreReport, errors: errors.join("\n") };
}

/** Gives the enclosing `describe` its own nodes. */
export function useNodes(): void {
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), "gvfx-replay-"));
    chmodSync(folder, 0o755);
    createCheapRepository(at("server-2/gvfx-backup/restic"), KEY);
    for (const each of ["server-1", "engine", "programs"]) mkdirSync(at(each));
    for (const double of ["docker.mjs", "mc.sh", "ssh.sh"])
      symlinkSync(join(__dirname, "../doubles", double), at("programs", double.split(".")[0]));
    writeFileSync(at("programs/cp"), `#!/bin/sh\n${CP_LOSING_RACES}\nexec /bin/cp "$@"\n`, { mode: 0o755 });
  });
  afterAll(() => rmSync(folder, { recursive: true, force: true }));
}

/** Stores a base backup, and links the live stream to it. @returns the snapshot's id */
export function storeBase(backup: Backup, { postgres: { systemIdentifier } }: BackupManifest, from: Date): string {
  const identity = { version: 1, id: STREAM, systemIdentifier, timeline: 1, startLsn: "0/1000000" };
  put(live("stream.json"), JSON.stringify(identity));
  put(live("base"), `${BASE_RUN}\n`);
  put(live("../current"), `${STREAM}\n`);
  const tags = [`run:${BASE_RUN}`, `stream:${STREAM}`, `from:${from.toISOString()}`];
  return backup.store(at("server-2/gvfx-backup/restic"), KEY, tags);
}

/** Sets the live stream's mark, and stores a stream snapshot. @returns its id */
export function storeStream(mark: StreamRecoveryPoint): string {
  put(live("mark.json"), JSON.stringify(mark));
  cpSync(live(), at("staging/backups/staged"), { recursive: true });
  put(at("staging/alloc/data/cluster/nomad.snap"), "a newer snapshot of Nomad");
  const tags = ["gvfx-stream", `base:${BASE_RUN}`, `stream:${STREAM}`, `until:${mark.time}`];
  const paths = ["backups/staged", "alloc/data/cluster"];
  return storeSnapshot(at("server-2/gvfx-backup/restic"), KEY, at("staging"), paths, tags);
}
