/** Tests the scripts that inspect legacy's Convex. Its process, Docker and macOS's tools are doubles. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { inspectLegacyConvexBackend } from "../../migration/systems/legacy-convex-backend";
import { readConvexDevAdminKey } from "../../scripts/systems/legacy/convex-dev-key";
import { MACOS_TOOLS, runLegacyScript } from "./support/macos-tools";

const MACOS_DOUBLES = resolve("lab/doubles/legacy/files/usr/local/lib/legacy/macos");
const SECRET = "ab".repeat(32);
const NAME = "anonymous-trading";

let home: string;
let url: string;
let port: string;
let printed: string[];
const cleanups: (() => unknown)[] = [];

function write(file: string, content: string | Buffer) {
  mkdirSync(dirname(join(home, file)), { recursive: true });
  writeFileSync(join(home, file), content, { mode: 0o755 });
}

const runner =
  (...path: string[]) =>
  async (script: string) => {
    const PATH = [join(home, "bin"), ...path, MACOS_TOOLS, "/usr/bin", "/bin"].join(":");
    write(".profile", `PATH='${PATH}'`);
    printed = await runLegacyScript(script, { HOME: home, SHELL: "/bin/sh", PATH }, join(home, "app"));
    return printed;
  };

/** Starts an idle shell with the given program name, arguments and variables. */
async function startProcess(program: string, args: string[], variables = {}) {
  const file = join(home, "the binaries", program);
  mkdirSync(dirname(file), { recursive: true });
  copyFileSync("/bin/sh", file);
  const child = spawn(file, ["-s", "--", ...args], { env: variables });
  await once(child, "spawn");
  cleanups.push(() => child.kill("SIGKILL") && once(child, "exit"));
}

beforeEach(async () => {
  home = mkdtempSync(join(tmpdir(), "gvfx-convex-"));
  mkdirSync(join(home, "app"));
  write("bin/docker", "#!/bin/sh\nexit 1\n");
  const server = createServer((request, response) => response.end(request.url === "/instance_name" ? NAME : ""));
  await once(server.listen(0, "127.0.0.1"), "listening");
  cleanups.push(() => once(server.close(), "close"));
  port = String((server.address() as AddressInfo).port);
  url = `http://127.0.0.1:${port}/`;
});
afterEach(async () => {
  for (const cleanup of cleanups.splice(0)) await cleanup();
  rmSync(home, { recursive: true });
});

describe("inspecting legacy's Convex backend", () => {
  const devArguments = () => ["--port", port, "--site-proxy-port", "1", "--instance-secret", SECRET, "/a b/db.sqlite3"];

  test("a backend started by `convex dev` is reported as using SQLite, and its instance secret is not printed", async () => {
    await startProcess("convex-local-backend", devArguments());
    const backend = await inspectLegacyConvexBackend(runner(), url);
    expect(backend).toEqual({
      store: "sqlite",
      exportPageSize: 1_000,
      availableBytes: expect.any(Number),
      heldBytes: expect.any(Number),
    });
    expect(printed.join()).not.toContain(SECRET);
  });

  test.each([
    [0, 123],
    [3_200, 223],
    [1e9, 5_523],
  ])(
    "on a Mac with %i KiB of free disk space for swap, the available memory is reported as %i pages",
    async (diskKib, pages) => {
      write("bin/df", `#!/bin/sh\necho heading; echo /dev/disk3s1s1 9 9 ${diskKib} 9% /`);
      const vmStat = [
        "Mach Virtual Memory Statistics: (page size of 16384 bytes)",
        ...[
          "free: 100.",
          "active: 5000.",
          "inactive: 20.",
          "speculative: 3.",
          "wired down: 900.",
          "occupied by compressor: 400.",
        ].map((line) => `Pages ${line}`),
      ];
      write("bin/vm_stat", `#!/bin/sh\ncat <<END\n${vmStat.join("\n")}\nEND\n`);
      await startProcess("convex-local-backend", devArguments(), {
        EXPORT_WORKER_PAGE_SIZE: "500000",
        MALLOC_ARENA_MAX: "1",
      });
      expect(await inspectLegacyConvexBackend(runner(MACOS_DOUBLES), url)).toEqual({
        store: "sqlite",
        exportPageSize: 500_000,
        availableBytes: pages * 16_384,
        mac: "process",
      });
    },
  );

  test("a backend on Postgres is not mistaken for SQLite", async () => {
    await startProcess("convex-local-backend", ["--port", port, "--db", "postgres-v5", "postgres://u:hunter2@db"]);
    expect(await inspectLegacyConvexBackend(runner(), url)).toEqual({ store: "server" });
    expect(printed.join()).not.toContain("hunter2");
  });

  test("a backend on another port is ignored, as is a process that only has the backend's name in its arguments", async () => {
    await startProcess("convex-local-backend", ["--port", "1", "--site-proxy-port", port]);
    await startProcess("editor", ["convex-local-backend", "--port", port]);
    expect(await inspectLegacyConvexBackend(runner(), url)).toEqual({ store: "unknown" });
  });

  test("a backend in a container that publishes the Convex port is inspected through Docker", async () => {
    write(
      "bin/docker",
      `#!/bin/sh
case "$*" in
  "ps --quiet --filter publish=${port}") echo c1 ;;
  "top c1 "*) printf 'PID COMMAND\\n7 ./convex-local-backend --port 3210 /convex/data/db.sqlite3\\n' ;;
  "exec c1 env") echo EXPORT_WORKER_PAGE_SIZE=many; echo MALLOC_ARENA_MAX=1 ;;
  "exec c1 sh -c cat /proc/meminfo "*)
    printf 'MemTotal: 9000 kB\\nMemAvailable: 3000 kB\\nSwapFree: 1000 kB\\n'
    printf 'Name: %s\\nRssAnon: 500 kB\\nRssFile: 70 kB\\nVmSwap: 100 kB\\n' convex-local-ba node ;;
esac`,
    );
    expect(await inspectLegacyConvexBackend(runner(), url)).toEqual({
      store: "sqlite",
      exportPageSize: 1_000,
      availableBytes: 4_000 * 1_024,
      heldBytes: 600 * 1_024,
      singleArena: true,
    });
    expect(await inspectLegacyConvexBackend(runner(MACOS_DOUBLES), url)).toMatchObject({ mac: "container" });
  });
});

describe("the admin key of `convex dev`", () => {
  const config = (adminKey: string, deploymentName?: string) => JSON.stringify({ adminKey, deploymentName }, null, 2);
  const IN_CHECKOUT = "app/.convex/local/default/config.json";
  const inHome = (name: string) => `.convex/anonymous-convex-backend-state/${name}/config.json`;

  test("is read from the checkout's .convex folder in preference to the one in the home directory", async () => {
    write(IN_CHECKOUT, config("checkout", NAME));
    write(inHome(NAME), config("home"));
    expect(await readConvexDevAdminKey(runner(), url)).toBe("checkout");
  });

  test("is that of the running deployment, not of another one on the host", async () => {
    write(IN_CHECKOUT, config("checkout", "anonymous-other"));
    write(inHome(`${NAME}-1`), config("similar name"));
    expect(await readConvexDevAdminKey(runner(), url)).toBeUndefined();
    write(inHome(NAME), config("home"));
    expect(await readConvexDevAdminKey(runner(), url)).toBe("home");
  });

  test("is read from a config file in UTF-16 with CRLF in the home directory if the checkout's config file is invalid JSON", async () => {
    write(IN_CHECKOUT, "{");
    write(inHome(NAME), Buffer.from(`\uFEFF${config("home").replaceAll("\n", "\r\n")}`, "utf16le"));
    expect(await readConvexDevAdminKey(runner(), url)).toBe("home");
  });
});
