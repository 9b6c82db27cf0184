/**
 * Tests the Linux and macOS branches of the legacy scripts. On Linux, macOS is simulated by the lab's doubles of uname
 * and ps, with the real lsof and zsh.
 */
import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { Duration, port } from "../../contracts/units";
import { parseWorkerList, buildListWorkersScript } from "../../migration/cutover/adapters/worker-list";
import { createLegacyHostClient } from "../../migration/systems/legacy-host";
import { runScript } from "../../scripts/systems/ssh";
import { MACOS_TOOLS } from "./support/macos-tools";

const DOUBLES = resolve("lab/doubles/legacy/files/usr/local/lib/legacy/macos");
const TARGET = { name: "legacy", user: "trader", host: "127.0.0.1", port: port(22), hostKey: "ssh-ed25519 AAAA" };
/** Starts a session without a terminal, as sshd does. macOS has no setsid command. */
const SSH_DOUBLE = `#!/bin/sh\ncd && exec perl -MPOSIX -e 'setsid; exec @ARGV' "$SHELL" -c "sh -s"\n`;
const has = (program: string): boolean => spawnSync("sh", ["-c", `command -v ${program}`]).status === 0;
const isMac = process.platform === "darwin";

const SYSTEMS = [
  { name: "Linux", runs: !isMac, shell: "bash", path: [], profile: ".bash_profile" },
  { name: "macOS", runs: has("zsh") && has("lsof"), shell: "zsh", path: isMac ? [] : [DOUBLES], profile: ".zshrc" },
];

for (const { name, runs, shell, path, profile } of SYSTEMS)
  (runs ? describe : describe.skip)(name, () => {
    let home: string;
    const children: ChildProcess[] = [];
    const write = (file: string, text: string): void => writeFileSync(join(home, file), text, { mode: 0o755 });

    /** Runs a script as sshd does: with the user's shell, in the home directory, with the system's PATH. */
    const run = (script: string): Promise<string[]> => {
      write("planted/ssh", SSH_DOUBLE);
      const PATH = [join(home, "planted"), ...path, MACOS_TOOLS, "/usr/bin", "/bin"].join(":");
      return runScript(TARGET, script, { variables: { HOME: home, SHELL: shell, PATH } });
    };
    const host = (worker = "./start.sh") =>
      createLegacyHostClient(
        {
          checkout: "link",
          pidFiles: { worker: "worker.pid", api: "api.pid" },
          stop: { worker: undefined, api: undefined },
          start: { worker, api: "true" },
          grace: Duration.seconds(30),
        },
        run,
      );

    beforeEach(() => {
      home = mkdtempSync(join(tmpdir(), "gvfx-systems-"));
      for (const folder of ["the äpp/jobs", "tools", "planted"]) mkdirSync(join(home, folder), { recursive: true });
      symlinkSync("the äpp", join(home, "link"));
      symlinkSync(process.execPath, join(home, "tools/bun"));
      write(".zshenv", "printf noise");
      write(profile, 'echo noise; read -r answer; export PATH="$HOME/tools:$PATH"; cd /');
      write(
        "link/jobs/worker.ts",
        `const port = process.argv[2]; if (port) require("node:net").connect(port, "127.0.0.1"); setTimeout(() => {}, 120000);`,
      );
      write(
        "link/start.sh",
        `#!/bin/sh\nexport CONVEX_URL=http://old:1 TIMESCALE_URL='postgres://a:p w@b/c?x=y'\nnohup bun jobs/worker.ts >log 2>&1 &\necho $! >worker.pid\n`,
      );
    });
    afterEach(() => {
      for (const child of children.splice(0)) child.kill("SIGKILL");
      const pidFile = join(home, "link/worker.pid");
      if (existsSync(pidFile)) spawnSync("kill", ["-KILL", readFileSync(pidFile, "utf8").trim()]);
      rmSync(home, { recursive: true });
    });
    const startByHand = (cwd: string, ...args: string[]): number => {
      children.push(spawn(join(home, "tools/bun"), args, { cwd: join(home, cwd), stdio: "ignore" }));
      return children.at(-1)!.pid!;
    };

    test("the legacy worker starts with the login shell's PATH, is reported with its variables and any unmanaged workers, and stops on SIGTERM", async () => {
      await host().start(["worker"]);
      const stray = startByHand("link", "jobs/worker.ts");
      startByHand("tools", "../link/jobs/worker.ts");
      expect((await host().inspect()).writers.worker).toMatchObject({
        ours: true,
        convexUrl: "http://old:1",
        variables: { TIMESCALE_URL: "postgres://a:p w@b/c?x=y" },
        foreign: [{ pid: stray }],
      });
      expect(await host().checkReadiness({ files: ["start.sh", "none"] })).toEqual([]);
      const began = Date.now();
      await host().stop("worker");
      expect(Date.now() - began).toBeLessThan(30_000);
      expect((await host().inspect()).writers.worker.running).toBeUndefined();
    });

    test("a worker's connections to the exchange are counted", async () => {
      const exchange = createServer((socket) => socket.on("error", () => undefined).unref()).listen(0, "127.0.0.1");
      await once(exchange, "listening");
      const pid = startByHand("link", "jobs/worker.ts", String((exchange.address() as AddressInfo).port));
      await once(exchange, "connection");
      exchange.close();
      const count = async (...hosts: string[]) => {
        const lines = await run(`echo\n${buildListWorkersScript(hosts)}`);
        const own = lines.filter((line) => !line.startsWith("worker") || line.startsWith(`worker ${pid} `));
        return parseWorkerList(own, "here").map(({ exchangeSockets }) => exchangeSockets);
      };
      expect([await count("localhost"), await count("127.0.0.2"), await count()]).toEqual([[1], [0], [undefined]]);
    });

    test("the readiness check reports each missing script or program that restarting the legacy worker needs", async () => {
      await host().start(["worker"]);
      // The system's profile adds /usr/local/bin, which may have bun.
      write(profile, "PATH=/usr/bin:/bin");
      expect(await host("./gone.sh && no-such-program 'a; b'").checkReadiness({})).toEqual([
        expect.stringContaining("needs ./gone.sh"),
        expect.stringContaining("needs no-such-program"),
        expect.stringContaining("run on bun"),
      ]);
    });

    test("if processes' working directories are unreadable, a possible unmanaged worker is reported and the readiness check fails", async () => {
      for (const tool of ["lsof", "readlink"]) write(`planted/${tool}`, "#!/bin/sh\nexit 1");
      const stray = startByHand("link", "jobs/worker.ts");
      const { foreign } = (await host().inspect()).writers.worker;
      expect(foreign).toContainEqual(expect.objectContaining({ pid: stray, directoryUnknown: true }));
      expect(await host().checkReadiness({})).toEqual([expect.stringContaining("lsof")]);
    });

    test("starting the worker fails if the login shell's startup files exit before the start command runs", async () => {
      for (const file of [".zprofile", profile]) write(file, "exit 0");
      await expect(host().start(["worker"])).rejects.toThrow(/ran no command/);
    });
  });
