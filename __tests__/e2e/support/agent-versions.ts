/** Supplies the lab's machines with other versions of Nomad and Consul, taken from their images. */
import { createHash } from "node:crypto";
import { createWriteStream, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { ZipFile } from "yazl";
import { NODE_BIN_DIR, PROGRAM_CACHE } from "../../../constructs/cluster/paths";
import { containerName } from "../../../lab/constructs/names";
import { AGENT_PROGRAMS, listUpgradeSteps, PINNED_VERSIONS, type AgentProgram } from "../../../contracts/versions";
import { run } from "../../../scripts/systems/run";
import { environment, inMachine, isThere } from "./lab-fixture";

export type Versions = Readonly<Record<AgentProgram, string>>;

export const NODES: readonly string[] = [...environment.nodes, environment.witness].map(({ name }) => name);
const image = (program: AgentProgram, version: string): string => `hashicorp/${program}:${version}`;

/** Returns the versions of each deploy that the runbook needs to reach the pinned ones. */
export function listDeploysFrom(from: Versions): Versions[] {
  const [nomad, consul] = AGENT_PROGRAMS.map((program) =>
    listUpgradeSteps(program, from[program], PINNED_VERSIONS[program]),
  );
  return Array.from({ length: Math.max(nomad.length, consul.length) }, (_, at) => ({
    nomad: nomad[at] ?? PINNED_VERSIONS.nomad,
    consul: consul[at] ?? PINNED_VERSIONS.consul,
  }));
}

/** Returns why an upgrade from these versions cannot run; undefined if it can. */
export function upgradeImageMissing(from: Versions): string | undefined {
  const absent = [from, ...listDeploysFrom(from)]
    .flatMap((versions) => AGENT_PROGRAMS.map((program) => image(program, versions[program])))
    .find((name) => !isThere(name));
  return absent && `the image ${absent}, which the upgrade needs, is not in the engine and cannot be pulled`;
}

/** Calls `use` with the path of a temporary copy of a program. */
export async function withBinary<T>(
  program: AgentProgram,
  version: string,
  use: (path: string) => Promise<T>,
): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), "upgrade-"));
  // The container is never started. The command is only for images that define none.
  const container = (await run("docker", ["create", image(program, version), "none"])).output.trim();
  try {
    await run("docker", ["cp", "--follow-link", `${container}:/bin/${program}`, join(folder, program)]);
    return await use(join(folder, program));
  } finally {
    await run("docker", ["rm", container]);
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Puts the release archives where the nodes look first. @returns the environment's `versions` for them */
export async function provideArchives(versions: Versions): Promise<object> {
  const entries: [AgentProgram, object][] = [];
  for (const program of AGENT_PROGRAMS) {
    const version = versions[program];
    const sha256 = await withBinary(program, version, async (binary) => {
      const zip = new ZipFile();
      zip.addFile(binary, program, { compress: false, mode: 0o100755 });
      zip.end();
      await pipeline(zip.outputStream, createWriteStream(`${binary}.zip`));
      for (const node of NODES) {
        await inMachine(node, "mkdir", "-p", PROGRAM_CACHE);
        await run("docker", [
          "cp",
          `${binary}.zip`,
          `${containerName(node)}:${PROGRAM_CACHE}/${program}_${version}.zip`,
        ]);
      }
      return createHash("sha256")
        .update(readFileSync(`${binary}.zip`))
        .digest("hex");
    });
    entries.push([program, { version, url: environment.versions[program].url, sha256 }]);
  }
  return Object.fromEntries(entries);
}

/** Replaces the nodes' binaries by hand, which is the only way to an older version. The next deploy restarts them. */
export async function replaceBinaries(versions: Versions): Promise<void> {
  for (const program of AGENT_PROGRAMS)
    await withBinary(program, versions[program], async (binary) => {
      const path = `${NODE_BIN_DIR}/${program}`;
      for (const node of NODES) {
        await run("docker", ["cp", binary, `${containerName(node)}:${path}.new`]);
        await inMachine(node, "mv", `${path}.new`, path);
      }
    });
}

/** Asserts that every node's running agents have these versions. */
export async function expectRunning({ nomad, consul }: Versions): Promise<void> {
  const script = "for p in nomad consul; do /proc/$(pidof -s $p)/exe version | sed -n '1s/.* v//p'; done";
  const outputs = await Promise.all(NODES.map((node) => inMachine(node, "sh", "-c", script)));
  expect(outputs.map(({ output }) => output.trim().split("\n"))).toEqual(NODES.map(() => [nomad, consul]));
}
