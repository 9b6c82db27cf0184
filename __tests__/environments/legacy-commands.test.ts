/** The default commands for the legacy host, in a real shell with a double of bun. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { production } from "../../environments/example";
import { parseEnvironment } from "../../environments/parse";
import { LEGACY_PID_FILES, legacyCommands } from "../../environments/schema/legacy-commands";
import { buildLeaseCommandHints } from "../../scripts/worker/lease-access";

const commands = legacyCommands(3000);
let folder: string;

const read = (file: string): string => (existsSync(join(folder, file)) ? readFileSync(join(folder, file), "utf8") : "");

function write(file: string, text: string): void {
  mkdirSync(dirname(join(folder, file)), { recursive: true });
  writeFileSync(join(folder, file), text, { mode: 0o755 });
}

function run(command: string, variables: Readonly<Record<string, string>> = {}): void {
  const env = { HOME: folder, PATH: `${folder}/bin:${process.env.PATH}`, ...variables };
  execFileSync("sh", ["-c", command], { cwd: folder, env, stdio: "ignore" });
}

async function awaitLog(file: string): Promise<string> {
  for (let left = 200; left > 0 && read(file) === ""; left--) await sleep(25);
  return read(file);
}

beforeEach(() => {
  folder = realpathSync(mkdtempSync(join(tmpdir(), "gvfx legacy ")));
  write("backend/.env", "CONVEX_URL=http://convex\n");
  write("bin/bun", '#!/bin/sh\nkill -HUP $$\necho "$CONVEX_URL $*"\nexec sleep 30\n');
  // A double of Apple's nohup in a session that launchd did not set up.
  write("bin/nohup", `#!/bin/sh\necho "nohup: can't detach from console" >&2\nexit 127\n`);
});

afterEach(() => {
  for (const pid of Object.values(LEGACY_PID_FILES).map(read)) if (Number(pid) > 0) process.kill(Number(pid));
  rmSync(folder, { recursive: true });
});

test("startWorker starts only the worker, with the settings of backend/.env, and does nothing if it already runs", async () => {
  write(".env.local", "CONVEX_URL=http://overridden\n");
  run(commands.startWorker);
  const pid = read(LEGACY_PID_FILES.worker);
  run(commands.startWorker);
  expect(read(LEGACY_PID_FILES.worker)).toBe(pid);
  expect(await awaitLog("backend-jobs.log")).toBe(`http://convex run ${folder}/backend/src/jobs/worker.ts\n`);
});

test("startApi uses the CONVEX_URL of .env.local instead of the login shell's when backend/.env has none", async () => {
  write("backend/.env", "");
  write(".env.local", 'CONVEX_DEPLOYMENT=local:app # team: one\nCONVEX_URL="http://moved"\n');
  run(commands.startApi, { CONVEX_URL: "http://stale" });
  expect(await awaitLog("backend-api.log")).toBe(`http://moved run ${folder}/backend/src/api/server.ts\n`);
});

test("if the app's start script uses the worker-lease wrapper, startWorker uses that wrapper too, and startApi does not", async () => {
  write("scripts/daemonize-backend.sh", 'bun "$HOME/worker-lease/worker-lease.mjs"\n');
  run(commands.startWorker);
  run(commands.startApi);
  expect(await awaitLog("backend-jobs.log")).toBe(
    `http://convex ${folder}/worker-lease/worker-lease.mjs ${folder}/worker-lease/settings.json -- bun run ${folder}/backend/src/jobs/worker.ts\n`,
  );
  expect(await awaitLog("backend-api.log")).toBe(`http://convex run ${folder}/backend/src/api/server.ts\n`);
});

test.each([
  ["package.json", "dev"],
  [".next/BUILD_ID", "start"],
])(
  "startFrontend passes API_TOKEN and no other backend setting to a frontend whose folder has %s",
  async (file, script) => {
    write("backend/.env", "API_TOKEN='a b'\nPORT=8787\nBINGX_API_KEY=key\n");
    write(`frontend/${file}`, "");
    write("bin/bun", '#!/bin/sh\necho "$API_TOKEN|$PORT|$BINGX_API_KEY|$*"\n');
    run(commands.startFrontend);
    expect(await awaitLog("frontend.log")).toBe(`a b|3000||run ${script}\n`);
  },
);

test("the ssh command that the CLI suggests starts the worker on the legacy host, with the login shell's PATH", async () => {
  const env = parseEnvironment("production", {
    ...production,
    legacy: { ...production.legacy, checkout: folder, commands },
  });
  write("tools/bun", read("bin/bun"));
  rmSync(join(folder, "bin/bun"));
  write(".bash_profile", 'PATH="$HOME/tools:$PATH"\n');
  write("bin/ssh", '#!/bin/sh\n# A double of ssh.\nshift 3\ncd / && exec sh -c "$*"\n');
  run(buildLeaseCommandHints(env).startLegacy, { SHELL: "bash" });
  expect(await awaitLog("backend-jobs.log")).toBe(`http://convex run ${folder}/backend/src/jobs/worker.ts\n`);
});
