/** Runs the restore commands on two nodes that are local folders. ssh, the container engine and Nomad are doubles. */
import { parsed } from "../../../command/support/parsed";
import { expectTranscript } from "../../../command/support/transcript";
import { Command } from "commander";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text as readAll } from "node:stream/consumers";
import { listDeclaredServices } from "../../../../contracts/declared-services";
import { UNPINNED_IMAGES } from "../../../../contracts/images";
import { port } from "../../../../contracts/units";
import { silentProgress } from "../../../../scripts/command/progress";
import type { RestoreClients } from "../../../../scripts/data/restore/restore-access";
import { restoreCommands } from "../../../../scripts/data/restore/command";
import { buildMarkRestoreVerifiedScript } from "../../../../scripts/data/restore/swap/swap";
import { RESTORED_VOLUMES } from "../../../../scripts/data/restore/types";
import type { TradingHaltState } from "../../../../scripts/trading/state";
import { manifest, POINT } from "./facts";
import { HALTED } from "../../../trading/support/observed";
import { environment } from "../../../jobs/support/example-environment";

/** Matches the warning that Consul is unreachable. These tests have no Consul, and a restore proceeds without it. */
const CONSUL_UNSEEN = /^the claims cannot be read[^]*?may be in progress\n/gm;

export interface TwoNodes {
  /** Path on server-1, which holds the data. */
  at(...path: string[]): string;
  /** Writes a file on server-1. */
  put(path: string, content?: string): void;
  /** Creates a verified folder on server-1, as if restored from server-2 with --beside. */
  prove(): Promise<void>;
  gvfx(
    ...args: string[]
  ): Promise<{ readonly code: typeof process.exitCode; readonly said: string; readonly errorOutput: string }>;
  /** Runs `gvfx data restore` and compares its output with a scene of the transcript. */
  restores(scene: string, args: readonly string[]): Promise<void>;
  /** Job stops, job starts and halts, in order. */
  readonly calls: string[];
  /** The state that a trading halt returns. */
  halt: TradingHaltState;
  /** Called when a halt is stored in Consul. */
  onRecordHalt?: () => unknown;
  /** Jobs that are stopped. */
  readonly stopped: Set<string>;
  /** Runs a script on server-1. */
  sh(
    text: string,
  ): Promise<{ readonly status: number | null; readonly lines: readonly string[]; readonly complaint: string }>;
  /** Creates a container on server-1, like one left by a restore run. */
  container(name: string, run: string): void;
  containers(): readonly string[];
  remove(): void;
}

/**
 * Sets up two nodes of which server-2 is lost, so no repository or secret is available.
 * @param onStop called for each job that is stopped
 * @param pinnedTo node that the data plane's registered jobs name
 * @param base the environment, whose services are registered like the data plane's jobs
 */
export function twoNodes(
  onStop: (job: string) => unknown = () => undefined,
  pinnedTo = "server-1",
  base = environment,
): TwoNodes {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-two-nodes-"));
  for (const each of ["server-1", "server-2", "engine", "programs"]) mkdirSync(join(folder, each));
  for (const [name, double] of [
    ["docker", "docker.mjs"],
    ["ssh", "ssh.sh"],
  ])
    symlinkSync(join(__dirname, "../doubles", double), join(folder, "programs", name));
  // A double of the image's server, which is only asked for its version.
  writeFileSync(join(folder, "programs/postgres"), "#!/bin/sh\necho 'postgres (PostgreSQL) 17.6'\n", { mode: 0o755 });
  const env = {
    ...base,
    nodes: base.nodes.map((node) => ({ ...node, volumesRoot: join(folder, node.name) })),
  };
  const stopped = new Set<string>();
  const calls: string[] = [];
  /** The clock, which gives each command a distinct timestamp. */
  let moment = Date.parse("2026-11-26T12:00:00Z");
  const access: RestoreClients = {
    images: UNPINNED_IMAGES,
    references: ["restic"],
    machine(name) {
      if (name !== "server-1") throw new Error(`${name} is gone`);
      return { name, user: "root", host: "127.0.0.1", port: port(22), hostKey: "ssh-ed25519 AAAA" };
    },
    repository: () => Promise.reject(new Error("the repository was asked for")),
    objectstore: () => Promise.reject(new Error("Vault was asked")),
    jobs: () => ({
      facts: async () =>
        [
          "gvfx-postgres",
          "gvfx-objectstore",
          "gvfx-convex",
          "gvfx-api",
          "gvfx-worker",
          ...listDeclaredServices(base).map(({ job }) => job),
        ].map((id) => ({
          id,
          state: stopped.has(id) ? ("stopped" as const) : ("running" as const),
          node: /api|worker/.test(id) ? undefined : pinnedTo,
        })),
      stop: async (id) => (stopped.add(id), calls.push(`stop ${id}`), void (await onStop(id))),
      start: async (id) => (stopped.delete(id), void calls.push(`start ${id}`)),
      stopBackups: async () => [],
    }),
    recordHalt: async () => (calls.push("record halt"), void (await nodes.onRecordHalt?.())),
    haltTrading: async () => (calls.push("halt trading"), nodes.halt),
    sshVariables: { PATH: `${join(folder, "programs")}:${process.env.PATH}`, DOCKER_DOUBLE: join(folder, "engine") },
  };
  const at = (...path: string[]): string => join(folder, "server-1", ...path);
  const put = (path: string, content = path): void => {
    mkdirSync(at(path, ".."), { recursive: true });
    writeFileSync(at(path), content);
  };
  const sh: TwoNodes["sh"] = async (text) => {
    const shell = spawn("sh", ["-s"], { env: access.sshVariables });
    const [out, complaint] = [shell.stdout, shell.stderr].map(readAll);
    shell.stdin.end(text);
    const [status] = (await once(shell, "close")) as [number | null];
    return {
      status,
      lines: (await out).split("\n").filter((line) => line !== ""),
      complaint: (await complaint).trim(),
    };
  };
  const containers = join(folder, "engine", "containers");
  const nodes: TwoNodes = {
    at,
    put,
    calls,
    halt: HALTED,
    stopped,
    sh,
    async prove() {
      const restored = "gvfx-restore-01234567";
      put(`${restored}/gvfx-restore`, "unfinished\n");
      put(`${restored}/raw/manifest.json`, JSON.stringify(manifest()));
      for (const volume of RESTORED_VOLUMES) put(`${restored}/volumes/${volume}/new`);
      const { status, complaint } = await sh(
        buildMarkRestoreVerifiedScript(at(restored), at(restored, "raw"), at(restored, "read-back"), {
          point: POINT,
          from: { kind: "local", node: "server-2" },
        }),
      );
      if (status !== 0) throw new Error(complaint);
    },
    async gvfx(...args) {
      process.exitCode = undefined;
      moment += 2_000;
      const [said, errorOutput]: string[][] = [[], []];
      const program = new Command();
      for (const command of restoreCommands(() => env, {
        variables: {},
        access: () => access,
        progress: silentProgress,
        reports: join(folder, "reports"),
        now: () => new Date(moment),
        write: (text) => void said.push(text),
        logError: (text) => void errorOutput.push(text),
      }))
        program.addCommand(command);
      await parsed(program, args, (text) => void errorOutput.push(text));
      const code = process.exitCode;
      process.exitCode = undefined;
      return {
        code,
        said: said.join("\n"),
        errorOutput: `${errorOutput.join("\n")}\n`.replace(CONSUL_UNSEEN, "").trim(),
      };
    },
    async restores(scene, args) {
      const { code, said, errorOutput } = await nodes.gvfx("restore", ...args);
      const changing = [[join(folder, "server-1"), "/srv/gvfx"]] as const;
      expectTranscript("data restore", args, { written: said, errorOutput, status: code }, changing, scene);
    },
    container(name, run) {
      mkdirSync(join(containers, name), { recursive: true });
      writeFileSync(
        join(containers, name, "config.json"),
        JSON.stringify({ volumes: [], env: {}, label: `gvfx.restore=${run}` }),
      );
    },
    containers: () => (existsSync(containers) ? readdirSync(containers).sort() : []),
    remove: () => rmSync(folder, { recursive: true, force: true }),
  };
  return nodes;
}
