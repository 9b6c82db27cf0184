/**
 * Tests the worker guard with real Bun and Git, in a checkout whose worker and API are stand-ins that only record their
 * start. The start script is the lab's double, and also the app's own if GVFX_APP_SOURCE names its checkout.
 */
import { execFileSync, spawnSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { Duration } from "../../contracts/units";
import { createLegacyHostClient } from "../../migration/systems/legacy-host";
import { createCheckoutScriptRunner } from "../../scripts/systems/legacy/shell";
import { createWorkerGuard } from "../../scripts/systems/legacy/worker-guard";
import { dotenvVariables, parseDotenv } from "../../scripts/systems/dotenv";

const SCRIPT = "scripts/daemonize-backend.sh";
const WORKER = "backend/src/jobs/worker.ts";
const REFUSAL = /^Worker NOT started[^]*gvfx cutover roll-back/m;
const hasBun = spawnSync("bun", ["--version"]).status === 0;
const { GVFX_APP_SOURCE: appSource } = process.env;
const SOURCES = [
  ["the lab's", resolve("lab/doubles/legacy/files/checkout")],
  ...(appSource ? [["the app's", appSource]] : []),
];

(hasBun ? describe : describe.skip).each(SOURCES)("the worker guard, with %s start script", (_, source) => {
  let home: string;
  let checkout: string;
  const write = (path: string, text: string | Buffer): void => {
    fs.mkdirSync(dirname(join(checkout, path)), { recursive: true });
    fs.writeFileSync(join(checkout, path), text, { mode: 0o700 });
  };
  const read = (path: string): string => fs.readFileSync(join(checkout, path), "latin1");
  const env = () => ({ HOME: home, SHELL: "bash", PATH: `${home}/tools:${process.env.PATH}` });
  const shell = (command: string, cwd = checkout) =>
    spawnSync("bash", ["-c", command], { cwd, env: { ...env(), CHECKOUT: checkout }, encoding: "utf8" });
  const run = async (script: string): Promise<string[]> =>
    execFileSync("sh", ["-s"], { input: script, env: env(), encoding: "utf8", stdio: "pipe" }).split("\n");
  const guard = () => createWorkerGuard(createCheckoutScriptRunner(run, checkout), "gvfx");
  /** Runs a command, waits for the processes that it detached, and returns the stand-ins that started. */
  const start = (command: string, cwd?: string) => {
    write("../started", "");
    const { stdout, stderr, status } = shell(`(${command}) 3>&1`, cwd);
    return { started: read("../started").split("\n").filter(Boolean).sort(), said: stdout + stderr, status };
  };
  const listFiles = () =>
    (fs.readdirSync(checkout, { recursive: true }) as string[]).sort().map((path) => {
      const stats = fs.lstatSync(join(checkout, path));
      return [path, stats.mode, stats.isFile() && read(path)];
    });

  beforeEach(() => {
    home = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), "gvfx-guard-")));
    checkout = join(home, "the äpp's $checkout");
    write(SCRIPT, fs.readFileSync(join(source, SCRIPT)));
    for (const [path, name] of [
      [WORKER, "worker"],
      ["backend/src/api/server.ts", "api"],
    ])
      write(path, `require("node:fs").appendFileSync(process.env.HOME + "/started", "${name}\\n");`);
    write("backend/package.json", JSON.stringify({ scripts: { jobs: "bun run src/jobs/worker.ts" } }));
    write("backend/rl-service/.keep", "");
    write("backend/.env", Buffer.from("A=caf\xe9\r\nLAST=no-newline", "latin1"));
    write(".gitignore", ".env*\n.pids/\n*.log\n");
    write("../tools/uv", "#!/bin/sh\n");
    write("../.bash_profile", `export PATH='${env().PATH}'`);
    expect(shell("git init -q && git add -A && git -c user.name=a -c user.email=a@b commit -qm a").status).toBe(0);
  });
  afterEach(() => fs.rmSync(home, { recursive: true, force: true }));

  test("the start script starts only the API, from any directory, and both again after the removal", async () => {
    const usual = `"$CHECKOUT/${SCRIPT}" start`;
    expect(start(usual).started).toEqual(["api", "worker"]);
    expect(await guard().install()).toEqual([]);
    for (const cwd of [checkout, "/"]) {
      fs.rmSync(join(checkout, ".pids"), { recursive: true });
      expect(start(usual, cwd)).toEqual({ started: ["api"], said: expect.stringMatching(REFUSAL), status: 0 });
    }
    await guard().remove();
    fs.rmSync(join(checkout, ".pids"), { recursive: true });
    expect(start(usual).started).toEqual(["api", "worker"]);
  });

  test("Bun refuses the worker, also after Git has cleaned the checkout", async () => {
    await guard().install();
    expect(shell("git status --porcelain && git stash -uq && git clean -fdq && git reset -q --hard").stdout).toBe("");
    for (const command of [`bun run ${WORKER}`, `bun "$PWD/${WORKER}"`, "cd backend && bun run jobs"])
      expect(start(command)).toEqual({ started: [], said: expect.stringMatching(REFUSAL), status: 78 });
  });

  test("a second installation changes nothing, and the removal restores every byte and mode", async () => {
    const before = listFiles();
    await guard().install();
    const installed = listFiles();
    expect(Object.keys(dotenvVariables(parseDotenv(read("backend/.env"))))).toEqual([
      "WORKER_LEASE_GUARD",
      "A",
      "LAST",
    ]);
    expect(shell("cd backend && bun -p process.env.LAST").stdout).toBe("no-newline\n");
    await guard().install();
    expect(listFiles()).toEqual(installed);
    await guard().remove();
    await guard().remove();
    expect(listFiles()).toEqual(before);
  });

  test("the removal keeps later edits and a symbolic link, and works by hand", async () => {
    fs.renameSync(join(checkout, "backend/.env"), join(home, "env"));
    fs.symlinkSync(join(home, "env"), join(checkout, "backend/.env"));
    const before = read("../env");
    await guard().install();
    write("../env", Buffer.from(`FIRST=1\n${read("../env")}\nMORE=2\n`, "latin1"));
    fs.appendFileSync(join(checkout, "bunfig.toml"), "smol = true\n");
    expect(shell('sh "$CHECKOUT/.gvfx-worker-guard/remove.sh"', "/").status).toBe(0);
    expect([read("../env"), read("bunfig.toml")]).toEqual([`FIRST=1\n${before}\nMORE=2\n`, "smol = true\n"]);
    expect(fs.lstatSync(join(checkout, "backend/.env")).isSymbolicLink()).toBe(true);
  });

  test("an installation that dies at any rename leaves the API startable, and is removed without a trace", async () => {
    fs.rmSync(join(checkout, "backend/.env"));
    const before = listFiles();
    for (let renames = 0, isInstalled = false; !isInstalled; renames++) {
      write("../left", "x".repeat(renames));
      write("../tools/mv", '#!/bin/sh\nn=$(cat ~/left); [ -n "$n" ] || exit 1; echo "${n#x}" >~/left; /bin/mv "$@"');
      isInstalled = await guard()
        .install()
        .then(Boolean, () => false);
      fs.rmSync(join(home, "tools/mv"));
      expect(start("bun run backend/src/api/server.ts").started).toEqual(["api"]);
      await guard().remove();
      expect(listFiles()).toEqual(before);
    }
  }, 120_000);

  test("reports the starts that it cannot refuse, and leaves the operator's own files alone", async () => {
    write("backend/bunfig.toml", "smol = true\n");
    write(SCRIPT, `${read(SCRIPT)}\nbun run ${WORKER}\n`);
    expect(await guard().install()).toEqual([
      expect.stringContaining(SCRIPT),
      expect.stringContaining("backend/bunfig.toml"),
    ]);
    await guard().remove();
    expect(read("backend/bunfig.toml")).toBe("smol = true\n");
  });

  test("a worker under the lease program still starts, with the program's own preload", async () => {
    // A double of the lease program, as it starts its worker on macOS.
    write("../worker-lease/fence.mjs", `require("node:fs").appendFileSync(process.env.HOME + "/started", "fence\\n");`);
    write(
      "../worker-lease/worker-lease.mjs",
      `Bun.spawnSync(process.argv.slice(process.argv.indexOf("bun", 2)), { env: { ...process.env, WORKER_LEASE_RUN: "1", BUN_OPTIONS: "--preload=" + import.meta.dir + "/fence.mjs" } });`,
    );
    write(
      SCRIPT,
      read(SCRIPT).replace(/bun run "[^"]*\/jobs\/worker.ts"/, 'bun "$HOME/worker-lease/worker-lease.mjs" s -- $&'),
    );
    expect(await guard().install()).toEqual([]);
    expect(start(`${SCRIPT} start`).started).toEqual(["api", "fence", "worker"]);
    // On Linux, the worker's parent is this shell.
    if (process.platform === "linux")
      expect(start(`/bin/sh -c '"$@"; exit $?' worker-lease bun run ${WORKER}`).started).toEqual(["worker"]);
  });

  test("starting legacy's worker through gvfx removes the guard first, and starting its API does not", async () => {
    await guard().install();
    const host = createLegacyHostClient(
      {
        checkout,
        pidFiles: { worker: "worker.pid", api: "api.pid" },
        stop: { worker: undefined, api: undefined },
        // Both fail afterwards, so that nothing waits for a process.
        start: { worker: `bun run ${WORKER}; false`, api: `bun run ${WORKER}; false` },
        grace: Duration.seconds(1),
      },
      run,
    );
    write("../started", "");
    await expect(host.start(["api"])).rejects.toThrow("Worker NOT started");
    await expect(host.start(["worker"])).rejects.toThrow("status 1");
    expect(read("../started")).toBe("worker\n");
  });
});
