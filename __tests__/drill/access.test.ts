/**
 * The access drill: which connections are probed, what the policy expects, and how denied connections are recognized.
 */
import { Command } from "commander";
import { createServer, type AddressInfo } from "node:net";
import { tailnetMachines } from "../../constructs/tailnet/parties";
import { tailnetPolicy } from "../../constructs/tailnet/policy";
import { loadEnvironment } from "../../environments/load";
import { planConnectionAttempts, listTailnetPortsToTest } from "../../scripts/drill/access/attempts";
import { findReachableTargets } from "../../scripts/drill/access/connections";
import type { NodeShell } from "../../scripts/drill/access/neighbour";
import { PROBE_BEGIN_MARKER, PROBE_END_MARKER } from "../../scripts/health/doctor/probe/markers";
import { SshFailure } from "../../scripts/systems/ssh";
import { run } from "../../scripts/systems/run";
import type { NetworkProbeHost } from "../../scripts/systems/connection";
import { expectTranscript } from "../command/support/transcript";
import { parsed } from "../command/support/parsed";
import { PRODUCTION } from "../tailnet/support/stack";
import { accessDrillCommand } from "../../scripts/drill/access/command";

const policy = tailnetPolicy(PRODUCTION);
const machines = tailnetMachines(PRODUCTION);
const granted = (known: readonly string[], address = ""): string[] =>
  planConnectionAttempts(policy, { name: "one", address, known }, machines)
    .filter((attempt) => attempt.granted)
    .map(({ to, port }) => `${to.name}:${port}`);

test("the tailnet policy grants users only DNS and the app's ports, and grants a device with an unrelated tag nothing", () => {
  expect(granted([PRODUCTION.tailnet.userGroup])).toEqual(
    ["server-1", "server-2"].flatMap((node) => [53, 3000, 8787].map((port) => `${node}:${port}`)),
  );
  expect(granted(["tag:printer"])).toEqual([]);
});

test("a machine has the grants of all its tags, and only the data node exposes the data ports", () => {
  const [first, second] = machines;
  expect(granted(second.known, second.address)).toEqual(
    expect.arrayContaining(["server-1:5432", "server-1:4646", "server-1:8787"]),
  );
  expect(granted(first.known, first.address)).not.toContain("server-2:5432");
});

test("the access drill skips connections between two non-platform machines, and also probes ports that no grant covers", () => {
  const consul = machines.find(({ name }) => name === "consul-1")!;
  expect(new Set(planConnectionAttempts(policy, consul, machines).map(({ to }) => to.name))).toEqual(
    new Set(["server-1", "server-2", "legacy"]),
  );
  expect(listTailnetPortsToTest(policy)).toEqual(expect.arrayContaining([9, 22, 20_000, 32_000]));
});

describe("the network access drill's command", () => {
  /** Returns a probe host that reaches exactly the targets in `reached`. */
  const vantage = (name: string, known: string, reached: readonly string[]): NetworkProbeHost => ({
    name,
    address: "",
    known: [known],
    run: async (script) =>
      [...script.matchAll(/\d+\.\d+\.\d+\.\d+:\d+/g)].map(([target]) =>
        reached.includes(target) ? `reached ${target}` : `silent ${target}`,
      ),
  });
  /** Double of the neighbour's script on server-1. */
  const neighbour =
    (...facts: string[]): NodeShell["run"] =>
    async () => [PROBE_BEGIN_MARKER, ...facts, PROBE_END_MARKER];
  const CLOSED = "target=100.127.0.11:4646|open|dropped|open";
  const IDLE = "target=100.127.0.11:20001|refused|dropped|refused";
  async function call(name: string, probeHosts: readonly NetworkProbeHost[], runOnNode = neighbour(CLOSED, IDLE)) {
    const [written, errorOutput]: string[][] = [[], []];
    const before = process.exitCode;
    const command = accessDrillCommand(() => loadEnvironment(name), {
      variables: {},
      write: (text) => written.push(text),
      logError: (text) => errorOutput.push(text),
      probeHosts: () => probeHosts,
      nodeShells: () => [{ name: "server-1", role: "app", address: "100.127.0.11", run: runOnNode }],
    });
    try {
      await parsed(new Command("drill").addCommand(command), ["access"], (text) => errorOutput.push(text));
      return { written: written.join("\n"), errorOutput: errorOutput.join("\n"), status: process.exitCode };
    } finally {
      process.exitCode = before;
    }
  }
  const app = ["100.127.0.11", "100.127.0.12"].flatMap((address) =>
    [53, 3000, 8787].map((port) => `${address}:${port}`),
  );

  test("prints what each host reaches, and that it matches the policy", async () => {
    const said = await call("lab", [vantage("device", "group:gvfx-users", app)]);
    expectTranscript("drill access", [], said);
    expect(said.status).toBe(0);
  });

  test("reports open and closed ports that contradict the policy", async () => {
    const said = await call("lab", [vantage("device", "group:gvfx-users", [...app.slice(0, -1), "100.127.0.11:5432"])]);
    expectTranscript("drill access", [], said, [], "otherwise than the policy says");
    expect(said.status).toBe(1);
  });

  test("fails if a LAN neighbour connects, although the tailnet matches the policy", async () => {
    const open = ["172.17.0.2:3000", "100.127.0.11:3000"].map((target) => `target=${target}|open|open|open`);
    const device = vantage("device", "group:gvfx-users", app);
    const said = await call("lab", [device], neighbour(CLOSED, ...open));
    expectTranscript("drill access", [], said, [], "open to the LAN");
    expect(said.status).toBe(1);
  });

  test.each<[string, NodeShell["run"]]>([
    ["its control fails", neighbour(CLOSED, "problem=the neighbour's packets do not reach 100.127.0.11")],
    ["nothing listens", neighbour(IDLE)],
    ["a port closes during the attempt", neighbour(CLOSED, "target=100.127.0.11:3000|open|refused|refused")],
    ["an attempt does not start", neighbour(CLOSED, "target=100.127.0.11:3000|open|unknown|open")],
    ["its script ends early", async () => [PROBE_BEGIN_MARKER, CLOSED]],
    ["SSH fails", () => Promise.reject(new SshFailure("unreachable", "Connection timed out"))],
  ])("the LAN neighbour's result is inconclusive if %s", async (_title, shell) => {
    const said = await call("lab", [vantage("device", "group:gvfx-users", app)], shell);
    expect([said.status, said.written]).toEqual([1, expect.stringMatching(/server-1 +inconclusive: /)]);
  });

  test.each([
    ["no machine to connect from", []],
    ["a machine whose every connection times out", [vantage("guest", "tag:printer", [])]],
  ])("the result is inconclusive with %s", async (_title, hosts) => {
    const said = await call("lab", hosts);
    expect([said.status, said.written]).toEqual([1, expect.stringMatching(/Inconclusive.*\nFix: /)]);
  });

  test("reports an open port that the policy does not grant, even if every connection timed out on the first probe pass", async () => {
    const busy = vantage("device", "group:gvfx-users", [...app, "100.127.0.11:5432"]);
    let rounds = 0;
    const run = async (script: string, signal: AbortSignal): Promise<readonly string[]> =>
      (rounds += 1) === 1 ? vantage("", "", []).run(script, signal) : busy.run(script, signal);
    const said = await call("lab", [{ ...busy, run }]);
    expect([said.status, said.written]).toEqual([1, expect.stringMatching(/5432 +open, but not granted/)]);
  });

  test("retries a granted port separately if it did not respond", async () => {
    const busy = vantage("device", "group:gvfx-users", app);
    const requested: number[] = [];
    const run = async (script: string, signal: AbortSignal): Promise<readonly string[]> => {
      const lines = await busy.run(script, signal);
      requested.push(lines.length);
      return requested.length === 1
        ? lines.map((line) => line.replace(`reached ${app[0]}`, `silent ${app[0]}`))
        : lines;
    };
    expect((await call("lab", [{ ...busy, run }])).status).toBe(0);
    expect(requested.slice(1)).toEqual([1, 170]);
  });

  test("an environment without a tailnet has no policy to check", async () => {
    expectTranscript("drill access", [], await call("lab-without-tailnet", []), [], "without a tailnet");
    // See variantOfLab.
    loadEnvironment("lab");
  });
});

describe("the access drill's connection probes", () => {
  const none = new AbortController().signal;
  const here: NetworkProbeHost = {
    name: "here",
    address: "",
    known: [],
    run: async (script) => (await run("sh", ["-c", script])).output.split("\n"),
  };
  const tried = (...targets: string[]) => findReachableTargets(here, targets, none);

  test("the TCP probe counts both an open port and one that refuses the connection as reachable", async () => {
    const server = createServer().listen(0, "127.0.0.1");
    await new Promise((done) => server.once("listening", done));
    const open = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    expect(await tried(open, "127.0.0.1:9")).toEqual(new Set([open, "127.0.0.1:9"]));
    server.close();
  });

  test("reports a machine that lacks a required program", async () => {
    const bare = {
      ...here,
      run: async (script: string) => here.run(script.replaceAll("sleep ", "no-such-program "), none),
    };
    await expect(findReachableTargets(bare, ["127.0.0.1:9"], none)).rejects.toThrow(/tried 0 of 1 .*no-such-program/);
  });

  test("a probe that fails locally before sending anything throws an error instead of counting as a denied connection", async () => {
    // Bash rejects this port before it sends anything.
    await expect(tried("127.0.0.1:no-such-service")).rejects.toThrow(/tried 0 of 1 /);
  });

  test("a host that cannot run the probe script causes an error instead of being reported as reaching nothing", async () => {
    const mute = { ...here, run: async () => ["sh: xargs: not found"] };
    await expect(findReachableTargets(mute, ["127.0.0.1:9"], none)).rejects.toThrow(
      /^here tried 0 of 1 .*xargs: not found$/,
    );
  });
});
