/**
 * One step of an upgrade of Nomad and Consul on the nodes, by its runbook, under load. The lab begins with the
 * newer versions: it is taken to the older ones first, which is no upgrade and is not measured.
 *
 * GVFX_UPGRADE_FROM_NOMAD, GVFX_UPGRADE_FROM_CONSUL: versions to go from (default 2.0.4 and 1.20.2).
 */
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { createWriteStream, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { ZipFile } from "yazl";
import { kvPaths } from "../../contracts/kv";
import { PROGRAM_CACHE } from "../../constructs/cluster/paths";
import { containerName } from "../../constructs/lab/names";
import { lab } from "../../environments/lab";
import { run } from "../../scripts/systems/run";
import { describeUnless } from "../systems/terraform/support/terraform";
import { awaitHealthy, gvfx } from "./support/lab-cli";
import { editLabEnvironment, workInClone } from "./support/lab-clone";
import { Operator } from "./support/runbook";
import { loadMissing } from "./support/sustainable-rate";
import { requestConsul, environment, inMachine, LAB, namespace } from "./support/lab-fixture";
import { underLoad } from "./support/under-load";

const PROGRAMS = ["nomad", "consul"] as const;
type Program = (typeof PROGRAMS)[number];
type Versions = Readonly<Record<Program, string>>;

const TO: Versions = { nomad: environment.versions.nomad.version, consul: environment.versions.consul.version };
const FROM: Versions = {
  nomad: process.env.GVFX_UPGRADE_FROM_NOMAD ?? "2.0.4",
  consul: process.env.GVFX_UPGRADE_FROM_CONSUL ?? "1.20.2",
};
const NODES = [...environment.nodes.map(({ name }) => name), environment.witness.name];
const image = (program: Program, version: string): string => `hashicorp/${program}:${version}`;

/** Returns why the older versions are unavailable; undefined when they are available. */
function missing(): string | undefined {
  const no = loadMissing();
  if (no) return no;
  const absent = PROGRAMS.map((program) => image(program, FROM[program])).find(
    (name) =>
      spawnSync("docker", ["image", "inspect", name], { stdio: "ignore" }).status !== 0 &&
      spawnSync("docker", ["pull", "--quiet", name], { stdio: "ignore", timeout: 120_000 }).status !== 0,
  );
  return absent && `the image ${absent}, of the version to upgrade from, is neither in the engine nor to be had`;
}

describeUnless(
  missing(),
  `from Nomad ${FROM.nomad} and Consul ${FROM.consul} to ${TO.nomad} and ${TO.consul}, under load`,
  () => {
    const folder = mkdtempSync(join(tmpdir(), "upgrade-"));
    let archives: Readonly<Record<string, string>>;

    /** Puts a version's release archive where the node checks first. @returns its SHA-256 */
    async function archived(program: Program, version: string): Promise<string> {
      // The container is never started. The command is only for images that define none.
      const container = (await run("docker", ["create", image(program, version), "none"])).output.trim();
      const [binary, archive] = [join(folder, `${program}-${version}`), join(folder, `${program}_${version}.zip`)];
      try {
        await run("docker", ["cp", "--follow-link", `${container}:/bin/${program}`, binary]);
      } finally {
        await run("docker", ["rm", container]);
      }
      const zip = new ZipFile();
      zip.addFile(binary, program, { compress: false, mode: 0o100755 });
      zip.end();
      await pipeline(zip.outputStream, createWriteStream(archive));
      for (const node of NODES) {
        await inMachine(node, "mkdir", "-p", PROGRAM_CACHE);
        await run("docker", ["cp", archive, `${containerName(node)}:${PROGRAM_CACHE}/${program}_${version}.zip`]);
      }
      return createHash("sha256").update(readFileSync(archive)).digest("hex");
    }
    const pin = (versions: Versions): void => {
      const pins = PROGRAMS.map((program) => [
        program,
        { ...lab.versions[program], version: versions[program], sha256: archives[`${program} ${versions[program]}`] },
      ]);
      editLabEnvironment({ versions: { ...lab.versions, ...Object.fromEntries(pins) } });
    };
    /** Returns the versions that the agents report. */
    const running = (): Promise<string[]> =>
      Promise.all(
        NODES.map(async (node) =>
          (
            await inMachine(
              node,
              "sh",
              "-c",
              "for p in nomad consul; do /proc/$(pidof -s $p)/exe version | sed -n '1s/.* v//p'; done",
            )
          ).output
            .trim()
            .replace("\n", " "),
        ),
      );

    workInClone();
    beforeAll(async () => {
      archives = Object.fromEntries(
        await Promise.all(
          [FROM, TO].flatMap((versions) =>
            PROGRAMS.map(
              async (program) =>
                [`${program} ${versions[program]}`, await archived(program, versions[program])] as const,
            ),
          ),
        ),
      );
      expect(
        (await requestConsul(`/v1/kv/${kvPaths(namespace).traffic}`, { method: "PUT", body: "nomad" })).status,
      ).toBe(200);
      pin(FROM);
      // Deploy every stack: the runbook ends with an empty diff, and earlier tests leave changes in the lab.
      await gvfx("deploy --yes");
      expect(await running()).toEqual(NODES.map(() => `${FROM.nomad} ${FROM.consul}`));
      await awaitHealthy();
    }, 720_000);
    afterAll(() => rmSync(folder, { recursive: true, force: true }));

    test("nodes upgrade one at a time: no request fails, quorum holds, and only one worker runs", async () => {
      const operator = new Operator(LAB);
      await operator.runAll(operator.read("upgrade-nomad-consul").notes.checkCommands);
      const { snapshot, consul, nodes, diff, deploy, verify } = await operator.open("upgrade-nomad-consul");
      await operator.runAll([...snapshot.checkCommands, ...consul.checkCommands]);
      pin(TO);
      await operator.follow(diff, { accept: [2] });
      const { longestGapMs, leaderlessMs, smallestQuorum, ...measured } = await underLoad(
        `upgrade to Nomad ${TO.nomad} and Consul ${TO.consul}`,
        () => operator.follow(deploy),
      );
      expect(measured).toMatchObject({
        failed: { GET: 0, POST: 0 },
        lost: 0,
        repeated: 0,
        overlaps: 0,
      });
      expect(smallestQuorum).toBeGreaterThanOrEqual(2);
      expect(longestGapMs).toBeLessThan(10_000);
      expect(leaderlessMs).toBeLessThan(15_000);
      expect(await running()).toEqual(NODES.map(() => `${TO.nomad} ${TO.consul}`));
      expect(await operator.runAll(nodes.checkCommands)).not.toContain(FROM.nomad);
      await operator.awaitChecks(verify.checkCommands, 180);
    }, 900_000);
  },
);
