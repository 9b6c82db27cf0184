/** `data backups` and the choice of a recovery point on real restic repositories. ssh and Docker are doubles. */
import { Command } from "commander";
import { execFileSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { UNPINNED_IMAGES } from "../../../contracts/images";
import { port } from "../../../contracts/units";
import { silentProgress } from "../../../scripts/command/progress";
import { restoreCommands } from "../../../scripts/data/restore/command";
import type { RestoreClients } from "../../../scripts/data/restore/restore-access";
import { parsed } from "../../command/support/parsed";
import { HALTED } from "../../trading/support/observed";
import { environment } from "../../jobs/support/example-environment";
import { HAS_RESTIC } from "./support/backup-fixture";
import { manifest } from "./support/facts";

const KEY = "the-key-of-the-backups";
const FROM = "2024-11-26T03:00:00.000Z";
const UNTIL = "2024-11-26T03:10:00.000Z";
const MARK = "2024-11-26T03:14:00.250Z";

jest.setTimeout(120_000);

(HAS_RESTIC ? describe : describe.skip)(`the list of backups${HAS_RESTIC ? "" : " (skipped: no restic here)"}`, () => {
  let folder: string;
  const at = (...path: string[]): string => join(folder, ...path);
  const put = (path: string, content: string, mode?: number): void => {
    mkdirSync(dirname(at(path)), { recursive: true });
    writeFileSync(at(path), content, { mode });
  };
  const setMark = (node: string, time: string): void => {
    put(`${node}/gvfx-backup/stream/s1/base`, "r1\n");
    put(`${node}/gvfx-backup/stream/s1/mark.json`, `${JSON.stringify({ time, lsn: "0/3000000" })}\n`);
  };
  const containersStarted = (): number =>
    existsSync(at("engine/calls")) ? (readFileSync(at("engine/calls"), "utf8").match(/^\["run"/gm)?.length ?? 0) : 0;

  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), "gvfx-listing-"));
    // The connection to a lost node hangs for longer than a test may take.
    put(
      "programs/ssh",
      `#!/bin/sh\ncase "$*" in *"-l lost "*) exec sleep 300 ;; esac\nexec ${join(__dirname, "doubles/ssh.sh")} "$@"\n`,
      0o755,
    );
    symlinkSync(join(__dirname, "doubles/docker.mjs"), at("programs/docker"));
    // A double of the image's server, which is only asked for its version.
    writeFileSync(at("programs/postgres"), "#!/bin/sh\necho 'postgres (PostgreSQL) 17.6'\n", { mode: 0o755 });
    put("run/alloc/data/manifest.json", JSON.stringify(manifest(), null, 2));
    const env = { PATH: process.env.PATH, RESTIC_REPOSITORY: at("repository"), RESTIC_PASSWORD: KEY, TZ: "UTC" };
    const restic = (...args: string[]) =>
      execFileSync("restic", ["--no-cache", "--quiet", ...args], { cwd: at("run"), env });
    const store = (time: string, tags: string) =>
      restic("backup", "--host=gvfx", `--time=2024-11-26 ${time}`, `--tag=${tags}`, "alloc");
    restic("init");
    store("01:00:00", "gvfx");
    store("03:00:30", `gvfx,run:r1,stream:s1,from:${FROM}`);
    store("03:10:30", `gvfx-stream,stream:s1,base:r1,until:${UNTIL}`);
  });
  afterAll(() => rmSync(folder, { recursive: true, force: true }));
  beforeEach(() => {
    for (const each of ["server-1", "server-2", "engine"]) {
      rmSync(at(each), { recursive: true, force: true });
      mkdirSync(at(each));
    }
    cpSync(at("repository"), at("server-2/gvfx-backup/restic"), { recursive: true });
    setMark("server-2", MARK);
  });
  afterEach(() => void (process.exitCode = undefined));

  async function gvfx(args: string[], { dataNode = "server-1", lost = "", wrongKey = "" } = {}) {
    const env = {
      ...environment,
      dataPlane: { ...environment.dataPlane, node: dataNode },
      nodes: environment.nodes.map((node) => ({ ...node, volumesRoot: at(node.name) })),
    };
    const contacted: string[] = [];
    const access: RestoreClients = {
      images: UNPINNED_IMAGES,
      recordHalt: async () => undefined,
      haltTrading: async () => HALTED,
      references: ["restic"],
      machine(name) {
        contacted.push(name);
        return {
          name,
          user: name === lost ? "lost" : "root",
          host: "127.0.0.1",
          port: port(22),
          hostKey: "ssh-ed25519 AAAA",
        };
      },
      async repository(from) {
        const node = from.kind === "local" ? from.node : "server-2";
        return {
          image: "restic",
          key: node === wrongKey ? "another" : KEY,
          place: { kind: "local", volumesRoot: at(node) },
        };
      },
      objectstore: () => Promise.reject(new Error("nothing is restored here")),
      jobs() {
        throw new Error("Nomad was contacted");
      },
      sshVariables: { PATH: `${at("programs")}:${process.env.PATH}`, DOCKER_DOUBLE: at("engine") },
    };
    const [out, errors]: string[][] = [[], []];
    const program = new Command();
    const io = { write: (text: string) => void out.push(text), logError: (text: string) => void errors.push(text) };
    for (const command of restoreCommands(() => env, {
      ...io,
      variables: {},
      access: () => access,
      progress: silentProgress,
    }))
      program.addCommand(command);
    process.exitCode = undefined;
    await parsed(program, args, io.logError);
    return { code: process.exitCode, out: out.join("\n"), errors: errors.join("\n"), contacted };
  }

  test("data backups shows the recoverable range up to the WAL stream's latest recovery point, and runs restic once if manifests are cached", async () => {
    const expected = {
      source: { kind: "local", node: "server-2" },
      total: 2,
      recoveryPoint: MARK,
      lagSeconds: expect.closeTo((Date.now() - Date.parse(MARK)) / 1_000, -3),
      ranges: [{ stream: "s1", from: FROM, until: MARK }],
      points: [{ time: "2024-11-26T03:00:30.000Z", manifest: manifest() }, { manifest: manifest() }],
    };
    for (const started of [2, 3]) {
      const { code, out, errors } = await gvfx(["backups", "--json"]);
      expect({ code, errors, started: containersStarted() }).toEqual({ code: 0, errors: "", started });
      expect(JSON.parse(out)).toMatchObject(expected);
    }
  });

  test.each(["server-1", "server-2"])(
    "data backups lists the backups and warns about an unreachable server-1 when dataPlane.node is %s",
    async (dataNode) => {
      const { code, out, errors } = await gvfx(["backups"], { dataNode, lost: "server-1" });
      expect({ code, out, errors }).toEqual({
        code: 0,
        out: expect.stringContaining("2024-11-26T03:00:00Z to 2024-11-26T03:14:00Z"),
        errors: expect.stringContaining("server-1 does not answer"),
      });
    },
  );

  test("data restore --plan adds no file to the backup volume", async () => {
    const listFiles = () => readdirSync(at("server-2"), { recursive: true }).sort();
    const before = listFiles();
    const { out } = await gvfx(["restore", "--plan", "--json"], { dataNode: "server-2" });
    expect(JSON.parse(out).plan.request.from).toMatchObject({ node: "server-2" });
    expect(listFiles()).toEqual(before);
  });

  test("the repository with the newest recovery point is used if two nodes have one; an unreadable repository on the backup node is an error", async () => {
    cpSync(at("repository"), at("server-1/gvfx-backup/restic"), { recursive: true });
    const { out } = await gvfx(["restore", "--plan", "--json"], { dataNode: "server-2" });
    expect(JSON.parse(out).plan.request).toMatchObject({
      from: { node: "server-2" },
      point: { replay: { to: MARK, source: { kind: "live", node: "server-2" } } },
    });
    expect(await gvfx(["backups"], { wrongKey: "server-2" })).toMatchObject({
      code: 2,
      errors: expect.stringContaining("BACKUP_KEY"),
    });
  });

  test("data restore takes the time from --time and the node from --node, and refuses a time outside the recoverable range", async () => {
    const time = "2024-11-26 10:05:00.123456+07";
    const { out } = await gvfx(["restore", "--plan", "--json", "--time", time, "--node", "server-2"]);
    expect(JSON.parse(out).plan.request).toMatchObject({
      target: "server-2",
      point: { replay: { to: "2024-11-26T03:05:00.123Z", source: { kind: "snapshot" } } },
    });
    expect(await gvfx(["restore", "--time", "2024-11-26T02:00Z"])).toMatchObject({
      code: 2,
      errors: expect.stringMatching(/recoverable: 2024-11-26T03:00:00Z to .*\nFix: /),
    });
  });

  test.each([
    [2, ["2024-11-26 03:05"]],
    [2, ["2024-02-30T03:05Z"]],
    [2, ["2999-01-01T00:00Z"]],
    [1, [UNTIL, "--rehearse"]],
    [2, [UNTIL, "--at", "1h"]],
    [2, [UNTIL, "--node", "witness"]],
  ])("data restore exits with %d before it contacts any node, given --time and %j", async (code, args) => {
    expect(await gvfx(["restore", "--time", ...args])).toMatchObject({
      code,
      contacted: [],
      errors: expect.stringContaining("\nFix: "),
    });
  });
});
