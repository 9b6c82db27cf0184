/** Runs Convex's real backend as a plain process on loopback. */
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type ConvexTransferAccess, ConvexTransferClient } from "../../../migration/systems/convex-transfer";
import { computeAdminKey } from "../../../scripts/systems/convex/admin-key";
import { createConvexCli } from "../../../scripts/systems/convex/cli";
import { inspectLegacyConvexBackend } from "../../../migration/systems/legacy-convex-backend";
import { BASE_SHELL_FUNCTIONS } from "../../../scripts/systems/legacy/shell";
import { run } from "../../../scripts/systems/run";
import type { CutoverSide } from "../../../scripts/systems/sides";
import { freePorts } from "../../jobs/support/nomad-agent";
import { environment } from "../../jobs/support/example-environment";
import { waitUntil } from "../../support/wait";
import { BINARY } from "./inputs";

const NAME = environment.dataPlane.convexInstance;
const runLocally = async (script: string) =>
  (await run("sh", [], { input: `${BASE_SHELL_FUNCTIONS}\n${script}` })).output.split("\n");

export function createClients(access: ConvexTransferAccess) {
  return { instance: new ConvexTransferClient(access), cli: createConvexCli(access, { variables: process.env }) };
}

/** By default it stores its data in SQLite and local files, as legacy's does. */
export class ConvexBackend {
  readonly secret = "5a".repeat(32);
  private ports: number[] | undefined;
  private child: ChildProcess | undefined;

  constructor(readonly folder = mkdtempSync(join(tmpdir(), "gvfx-backend-"))) {}

  get address(): string {
    return `http://127.0.0.1:${this.ports![0]}`;
  }

  access(side: CutoverSide): ConvexTransferAccess {
    const { address } = this;
    const key = computeAdminKey(NAME, Buffer.from(this.secret, "hex"));
    const inspectBackend = side === "legacy" ? () => inspectLegacyConvexBackend(runLocally, address) : undefined;
    return { side, address, adminKey: async () => key, instanceName: async () => NAME, inspectBackend };
  }

  async start(variables: Record<string, string> = {}, args: string[] = []): Promise<void> {
    const [port, site] = (this.ports ??= await freePorts(2));
    const listen = ["--interface", "127.0.0.1", "--port", `${port}`, "--site-proxy-port", `${site}`];
    const identity = ["--instance-name", NAME, "--instance-secret", this.secret, "--disable-beacon"];
    const logFile = join(this.folder, "backend.log");
    const log = openSync(logFile, "w");
    const child = (this.child = spawn(BINARY, [...listen, ...identity, ...args], {
      cwd: this.folder,
      env: { PATH: process.env.PATH, TMPDIR: this.folder, NO_COLOR: "1", ...variables },
      stdio: ["ignore", log, log],
    }));
    closeSync(log);
    const isReady = () => {
      if ((child.exitCode ?? child.signalCode) !== null)
        throw new Error(`Convex exited:\n${readFileSync(logFile, "utf8").slice(-2_000)}`);
      return fetch(`${this.address}/version`).then(
        ({ ok }) => ok,
        () => false,
      );
    };
    await waitUntil(isReady, "Convex responds", { ms: 600_000, everyMs: 200 });
  }

  /** Returns the peak resident memory since the last start. Linux only. */
  readPeakBytes(): number {
    return 1_024 * Number(/^VmHWM:\s*(\d+)/m.exec(readFileSync(`/proc/${this.child!.pid}/status`, "utf8"))![1]);
  }

  async kill(): Promise<void> {
    if (this.child?.kill("SIGKILL")) await once(this.child, "exit");
  }

  async close(): Promise<void> {
    await this.kill();
    rmSync(this.folder, { recursive: true, force: true });
  }
}
