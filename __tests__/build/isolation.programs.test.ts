/** Runs Jest on small test files, with both runners. Loopback stands in for the forbidden hosts. */
import { spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { production, staging } from "../../environments/example";
import { lab } from "../../lab/environments/lab";
import { waitUntil } from "../support/wait";

const ROOT = join(__dirname, "../..");
const RUNNERS = {
  default: { setupFilesAfterEnv: [join(__dirname, "../jest/after-each.cjs")] },
  light: {
    runner: [require.resolve("jest-light-runner"), { runtime: "child_process" }],
    setupFiles: [join(__dirname, "../support/in-node.mjs")],
    maxWorkers: 2,
  },
};

/** Starts Jest on one test file, in its own process group. */
function startJest(source: string, options: object = RUNNERS.default) {
  const folder = mkdtempSync(join(tmpdir(), "jest-"));
  writeFileSync(join(folder, "a.test.ts"), source);
  writeFileSync(
    join(folder, "jest.config.js"),
    `require(${JSON.stringify(join(__dirname, "../jest/isolation.cjs"))}).isolateRun(["127.0.0.1/32", "localhost"]);
    module.exports = ${JSON.stringify({ transform: {}, testTimeout: 100_000, ...options })};`,
  );
  const jest = join(ROOT, "node_modules/jest/bin/jest.js");
  const child = spawn(process.execPath, [jest, "--json", "--outputFile=report.json"], { cwd: folder, detached: true });
  let output = "";
  child.stderr.on("data", (text) => (output += text));
  const read = (file: string) => readFileSync(join(folder, file), "utf8");
  return { pid: child.pid!, read, ended: once(child, "close").then(([status]) => ({ status, output })) };
}

test("the hosts that tests may not contact include those of the example environments, but not the lab's subnet", () => {
  const forbidden = JSON.parse(readFileSync(join(process.env.GVFX_TEST_FOLDER!, "forbidden.json"), "utf8"));
  const names = [...production.nodes, ...staging.nodes].map((node) => node.tailnetName);
  expect(forbidden).toEqual(expect.arrayContaining(["100.64.0.0/24", "100.64.1.0/24", "s3.example.com", ...names]));
  expect(forbidden).not.toContain(lab.lab!.network.subnet);
});

test.each(Object.entries(RUNNERS))(
  "with the %s runner, a connection to a forbidden host is blocked and fails its test, even if the test catches the error",
  async (_, runner) => {
    const received = jest.fn();
    const [tcp, udp] = [createServer(received).listen(0, "127.0.0.1"), createSocket("udp4", received)];
    await Promise.all([once(tcp, "listening"), once(udp.bind(0, "127.0.0.1"), "listening")]);
    const [{ port }, udpPort] = [tcp.address() as AddressInfo, udp.address().port];
    const start = (file: string, ...args: string[]) =>
      `require("events").once(require("child_process").spawn("${file}", ${JSON.stringify(args)}), "close")`;
    const attempts = {
      net: `require("net").connect(${port}, "127.0.0.1")`,
      tls: `require("tls").connect({ host: "127.0.0.1", port: ${port} })`,
      http: `require("http").get("http://localhost:${port}")`,
      fetch: `fetch("http://127.0.0.1:${port}")`,
      alias: `require("events").once(require("net").connect({ host: "alias.test", port: ${port}, family: 4,
        lookup: (_, __, done) => setImmediate(done, null, "127.0.0.1", 4) }), "connect")`,
      dgram: `require("dgram").createSocket("udp4").unref().send("a", ${udpPort}, "127.0.0.1")`,
      lookup: `require("dns").promises.lookup("localhost")`,
      resolver: `new (require("dns").Resolver)().setServers(["127.0.0.1:${udpPort}"])`,
      curl: start("curl", "-m1", `http://127.0.0.1:${port}/`),
      ssh: start("ssh", "-oConnectTimeout=1", `-p${port}`, "a@127.0.0.1"),
      child: start(process.execPath, "-e", `fetch("http://127.0.0.1:${port}").catch(() => {})`),
    };
    const tests = Object.entries({ ...attempts, permitted: `require("dns").promises.lookup("::1")` }).map(
      ([name, code]) => `test("${name}", async () => { try { await ${code}; } catch {} });`,
    );
    const { read, ended } = startJest(tests.join("\n"), runner);
    const { status } = await ended.finally(() => [tcp.close(), udp.close()]);

    const results: { fullName: string; failureMessages: string[] }[] = JSON.parse(read("report.json")).testResults[0]
      .assertionResults;
    const refused = results.filter(({ failureMessages }) => failureMessages.join().includes("tried to reach"));
    expect(refused.map(({ fullName }) => fullName.split(" ")[0])).toEqual(Object.keys(attempts));
    expect(status).toBe(1);
    expect(received).not.toHaveBeenCalled();
  },
);

test("a DNS lookup of a forbidden host in jest's global setup fails the run, although all tests pass", async () => {
  const globalSetup = join(mkdtempSync(join(tmpdir(), "setup-")), "setup.cjs");
  writeFileSync(
    globalSetup,
    `module.exports = () => { try { require("dns").lookup("localhost", () => {}); } catch {} };`,
  );
  const { ended } = startJest(`test("passes", () => {});`, { ...RUNNERS.default, globalSetup });
  expect(await ended).toEqual({ status: 1, output: expect.stringMatching(/1 passed[^]*tried to reach localhost/) });
});

describe("a test's temporary files are removed", () => {
  const leaveFolder = (then: string) => `test("leaves a read-only folder", async () => {
    const fs = require("fs"), folder = fs.mkdtempSync(require("os").tmpdir() + "/left-");
    fs.writeFileSync(folder + "/file", "");
    fs.chmodSync(folder, 0o500);
    fs.writeFileSync("left", folder);
    ${then}
  });`;

  test.each(Object.entries(RUNNERS))("after a failure under the %s runner", async (_, runner) => {
    const { read, ended } = startJest(leaveFolder(`throw new Error("fails");`), runner);
    expect((await ended).status).toBe(1);
    expect(existsSync(dirname(read("left")))).toBe(false);
  });

  test.each(["SIGINT", "SIGKILL"])("after jest is killed with %s", async (signal) => {
    const { pid, read } = startJest(leaveFolder("await new Promise((resolve) => setTimeout(resolve, 90_000));"));
    const left = await waitUntil(() => read("left"), "the folder", { ms: 60_000, everyMs: 100, retryErrors: true });
    expect(existsSync(left)).toBe(true);
    process.kill(-pid, signal);
    await waitUntil(() => !existsSync(dirname(left)), "its removal", { ms: 30_000, everyMs: 100 });
  });
});
