/** The real probe script, run by sh through a double of ssh, on a node whose tools are doubles. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PINNED_VERSIONS } from "../../../contracts/versions";
import { hostKeyFingerprint, runScript, buildSshArguments, SshFailure } from "../../../scripts/systems/ssh";
import { failedOutcome } from "../../../scripts/command/outcome";
import { checkNodeSshLogin } from "../../../scripts/health/doctor/checks/nodes";
import { PROBE_SCRIPT_BODY } from "../../../scripts/health/doctor/probe/script";
import type { NodeFacts } from "../../../scripts/health/doctor/probe/facts";
import { IncompleteProbeOutput } from "../../../scripts/health/doctor/probe/lines";
import { parseProbedNodeFacts } from "../../../scripts/health/doctor/probe/parse-facts";
import {
  listNodesToProbe,
  buildProbePlan,
  type ProbePlan,
  type ProbedNode,
} from "../../../scripts/health/doctor/probe/plan";
import { estimateNodeClockOffset, probeNode } from "../../../scripts/health/doctor/probe/probe";
import { buildProbeScript, DISK_SYNC_WRITE_SAMPLE_COUNT } from "../../../scripts/health/doctor/probe/script";
import { PROBE_BEGIN_MARKER, PROBE_END_MARKER } from "../../../scripts/health/doctor/probe/markers";
import { nonEmpty } from "../../support/non-empty";
import { doubledEnvironment, productionEnvironment } from "./doubles/environment";
import { FakeNetwork, fakeNodeState, NODE_HOST_KEY, OTHER_HOST_KEY, type FakeNodeState } from "./doubles/node";
import { startResolver } from "./doubles/resolver";
import { startDouble } from "./doubles/server";

const files = mkdtempSync(join(tmpdir(), "gvfx-probe-"));
const network = new FakeNetwork();
const env = doubledEnvironment({ files });
const node = listNodesToProbe(env)[0];
const quiet: ProbePlan = { ...buildProbePlan(env, node), endpoints: [], recursors: [], syncPaths: [] };

afterAll(() => {
  network.remove();
  rmSync(files, { recursive: true });
});

function probe(
  change: (state: FakeNodeState) => void = () => undefined,
  plan: Partial<ProbePlan> = {},
): Promise<NodeFacts> {
  const state = fakeNodeState(1);
  change(state);
  network.node("server-1", state);
  return probeNode(node, { ...quiet, ...plan }, { variables: { PATH: network.path } });
}

test("the node probe script is valid syntax for both sh and bash", () => {
  for (const shell of ["sh", "bash"])
    execFileSync(shell, ["-n"], { input: buildProbeScript(buildProbePlan(env, node)) });
  expect(PROBE_SCRIPT_BODY).not.toContain("${");
});

test("the probe script quotes configured values, so shell substitutions in a file name are not executed", async () => {
  const name = `${files}/it's $(touch ${files}/planted) \`touch ${files}/planted\``;
  const facts = await probe(undefined, { files: [name] });
  expect(facts.files.get(name)).toEqual({ state: "absent" });
  expect(readdirSync(files)).not.toContain("planted");
});

test.each<[string, Partial<FakeNodeState>, string | undefined]>([
  ["a new node", {}, "installable"],
  ["a kernel without nftables", { unsupported: ["nft"] }, "installable"],
  ["a kernel without netfilter", { unsupported: ["nft", "iptables"] }, "not-installable"],
  ["a guarded node", { portGuard: { status: 0, line: "the rules are in force (nft)" } }, "in-force"],
  ["a node that lost its rules", { portGuard: { status: 1, line: "missing or changed" } }, "not-in-force"],
  ["a check that timed out", { portGuard: { status: 124, line: "" } }, "unknown"],
  ["a login without sudo", { root: false, portGuard: { status: 0, line: "" } }, undefined],
])("the probe reports the port guard's state for %s", async (_title, change, state) => {
  expect((await probe((it) => void Object.assign(it, change))).portGuard?.state).toBe(state);
});

test("the probe reads the owner record of a node that has a port guard", async () => {
  const state = mkdtempSync(join(files, "state-"));
  writeFileSync(join(state, "owner"), "tv-goldviewfx-platform\n");
  const portGuard = { status: 0, line: "the rules are in force (nft)" };
  const facts = await probe((it) => void Object.assign(it, { portGuard }), {
    ownership: { ...quiet.ownership, state },
  });
  expect(facts).toMatchObject({ marked: true, portGuard: { state: "in-force" } });
});

test("the probe overwrites no variable that its ownership functions read", () => {
  const assigned = [...PROBE_SCRIPT_BODY.matchAll(/(?:^|[\s;)])(\w+)=/g)].map(([, name]) => name);
  expect(assigned.filter((name) => name in quiet.ownership)).toEqual([]);
});

test("the probe reports a node's OS, memory, login user, program versions, addresses, Tailscale state and listening sockets", async () => {
  const facts = await probe((state) => {
    state.nomad = "2.0.5";
    state.consul = "1.21.4";
  });
  expect(facts).toMatchObject({
    system: "Linux",
    architecture: "x86_64",
    memoryMib: 64_000,
    login: "deploy",
    root: true,
    synchronized: true,
    missingTools: [],
    programs: { nomad: "2.0.5", consul: "1.21.4" },
    docker: { state: "answers", version: "27.3.1" },
    dockerRoot: "/var/lib/docker",
    addresses: ["127.0.0.1", "100.64.0.11"],
  });
  expect(facts.tailscale).toEqual({
    version: PINNED_VERSIONS.tailscale,
    self: { name: "server-1.example-tailnet.ts.net", addresses: ["100.64.0.11"], keyExpiry: undefined, online: true },
  });
  expect(facts.listeners).toContainEqual({
    protocol: "udp",
    address: "127.0.0.53",
    port: 53,
    program: "systemd-resolve",
    pid: 500,
  });
  expect(facts.listeners).toContainEqual({ protocol: "tcp", address: "*", port: 22, program: "sshd", pid: 700 });
});

test("reports no clock synchronization for a container, which has no clock of its own", async () => {
  const { synchronized } = await probe((state) => Object.assign(state, { container: true, synchronized: "no" }));
  expect(synchronized).toBeUndefined();
});

test("the probe reports missing root access, an unsynchronized clock, an unresponsive Docker daemon and an expiring Tailscale key", async () => {
  const facts = await probe((state) =>
    Object.assign(state, {
      root: false,
      synchronized: "no",
      docker: "silent",
      keyExpiry: "2027-01-01T00:00:00Z",
      architecture: "aarch64",
    } satisfies Partial<FakeNodeState>),
  );
  expect(facts).toMatchObject({
    root: false,
    login: "deploy",
    synchronized: false,
    architecture: "aarch64",
    docker: { state: "silent", complaint: "Cannot connect to the Docker daemon" },
    programs: { nomad: undefined, consul: undefined },
  });
  expect(facts.tailscale?.self?.keyExpiry).toEqual(new Date("2027-01-01T00:00:00Z"));
});

test.each([0, 800, -3_000])("reads a clock offset of %d ms, corrected for latency", async (offset) => {
  const { clock } = await probe((state) => {
    state.clockOffsetMs = offset;
  });
  expect(Math.abs((clock?.milliseconds ?? Infinity) - offset)).toBeLessThanOrEqual((clock?.uncertainty ?? 0) + 1);
  expect(clock?.uncertainty).toBeLessThan(400);
});

test("the node's clock offset is corrected by half the round trip, and is less certain if the node reports only whole seconds", () => {
  expect(estimateNodeClockOffset("1795543741123456789", 1_795_543_741_000, 1_795_543_741_100)).toEqual({
    milliseconds: expect.closeTo(73.46, 1),
    uncertainty: 50,
  });
  expect(estimateNodeClockOffset("1795543741%N", 1_795_543_741_000, 1_795_543_741_100)).toEqual({
    milliseconds: 450,
    uncertainty: 550,
  });
  expect(estimateNodeClockOffset("", 0, 0)).toBeUndefined();
});

test("the probe times up to 100 synchronous writes in the nearest existing parent folder, and removes its test file", async () => {
  const facts = await probe(
    (state) => {
      state.writes = undefined;
    },
    { syncPaths: [`${files}/var/lib/nomad`] },
  );
  const { folder, seconds } = facts.syncs.get(`${files}/var/lib/nomad`)!;
  expect(folder).toBe(files);
  expect(seconds.length).toBeGreaterThan(0);
  expect(seconds.length).toBeLessThanOrEqual(DISK_SYNC_WRITE_SAMPLE_COUNT);
  expect(nonEmpty(seconds).every((s) => s > 0 && s < 10)).toBe(true);
  expect(readdirSync(files).filter((name) => name.includes("doctor"))).toEqual([]);
});

test("the probe measures write latency only once for folders that are on the same disk", async () => {
  const facts = await probe(
    (state) => {
      state.writes = [0.002, 0.03];
    },
    { syncPaths: [env.nomad.dataDir, `${files}/srv`] },
  );
  expect([...facts.syncs.keys()]).toEqual([env.nomad.dataDir]);
  expect(facts.syncs.get(env.nomad.dataDir)?.seconds).toEqual(
    Array.from({ length: DISK_SYNC_WRITE_SAMPLE_COUNT }, (_, i) => [0.002, 0.03][i % 2]),
  );
});

test("the probe reports the free space and inodes for each data folder, including Docker's root folder", async () => {
  const { disks } = await probe((state) => {
    state.freeGiB = 12;
  });
  expect(
    disks.map(({ path, filesystem, freeBytes, freeInodes }) => ({ path, filesystem, freeBytes, freeInodes })),
  ).toEqual(
    [env.nomad.dataDir, env.consul.dataDir, `${files}/srv/gvfx`, "/var/lib/docker"].map((path) => ({
      path,
      filesystem: "/dev/sda1 on /",
      freeBytes: 12 * 2 ** 30,
      freeInodes: 0.9,
    })),
  );
});

test.each([
  ['version = 2\nroot = "/srv/images"\n  root = ""', "/srv/images"],
  ["version = 3\nroot = '/srv/images'", "/srv/images"],
  ["", "/var/lib/containerd"],
])(
  "with Docker's containerd image store, the probe measures the disk of containerd's root folder, given the config %j",
  async (config, path) => {
    const { disks, docker } = await probe((state) => void (state.containerdConfig = config));
    expect(disks.at(-1)).toMatchObject({ path });
    expect(docker).toMatchObject({ usesContainerdStore: true });
  },
);

test("the probe prefers the root folder of the running containerd to the one that its configuration file implies", async () => {
  const { dockerRoot } = await probe((state) =>
    Object.assign(state, { containerdConfig: "", containerdRoot: "/mnt/c" }),
  );
  expect(dockerRoot).toBe("/mnt/c");
});

test("recognizes Docker from a snap", async () => {
  const { docker } = await probe((state) => void (state.dockerRoot = "/var/snap/docker/common/var-lib-docker"));
  expect(docker).toMatchObject({ isSnap: true });
});

test("reports the mode and owner of files, and leaks no secret", async () => {
  const key = Buffer.alloc(32, 9).toString("base64");
  mkdirSync(`${files}/etc/consul.d`, { recursive: true });
  mkdirSync(`${files}/etc/nomad.d`, { recursive: true });
  writeFileSync(env.consul.gossipKeyFile, `${key}\n`, { mode: 0o640 });
  writeFileSync(`${files}/etc/nomad.d/registry.json`, '{"auths":{"registry.example.com":{"auth":"cGxhbnRlZA=="}}}', {
    mode: 0o600,
  });
  network.node("server-1", fakeNodeState(1));
  const lines = await runScript(node, buildProbeScript(quiet), {
    variables: { PATH: network.path },
    onLine: (line, answer) => {
      if (line === "@clock?") answer("");
    },
  });
  const facts = parseProbedNodeFacts(lines, undefined);
  expect(facts.files.get(env.consul.gossipKeyFile)).toMatchObject({
    state: "present",
    mode: 0o640,
    isFolder: false,
    size: 45,
  });
  expect(facts.files.get(env.consul.caFile)).toEqual({ state: "absent" });
  expect(facts).toMatchObject({
    gossipKeyBytes: 32,
    dockerConfig: { auths: { [env.images.registry.host]: { auth: "x" } } },
  });
  expect(lines.join("\n")).not.toContain(key);
  expect(lines.join("\n")).not.toContain("cGxhbnRlZA");
});

test("distinguishes an open port, a closed port and an unknown name, and queries a resolver", async () => {
  const open = await startDouble(() => ({}));
  const closed = await startDouble(() => ({}));
  await closed.close();
  const good = await startResolver(0);
  const bad = await startResolver(2);
  const facts = await probe(
    (state) => {
      state.routes = { "100.64.0.21 8300": open.port, "100.64.0.22 53": good.port, "100.64.0.23 53": bad.port };
    },
    {
      endpoints: [
        { host: "100.64.0.21", port: 8300 },
        { host: "127.0.0.1", port: closed.port },
        { host: "no-such-name.invalid", port: 443 },
      ],
      recursors: ["100.64.0.22", "100.64.0.23"].map((host) => ({ host, port: 53 })),
    },
  );
  await Promise.all([open.close(), good.close(), bad.close()]);
  expect(facts.reach).toEqual(
    new Map([
      ["100.64.0.21:8300", "open"],
      [`127.0.0.1:${closed.port}`, "refused"],
      ["no-such-name.invalid:443", "unresolved"],
    ]),
  );
  expect(facts.recursors?.get("100.64.0.22")?.slice(0, 4)).toEqual([0x67, 0x76, 0x81, 0x80]);
  expect(facts.recursors?.get("100.64.0.23")?.[3]).toBe(0x82);
});

test("the probe's output is parsed only between its begin and end markers, and a missing marker is an error", () => {
  expect(
    parseProbedNodeFacts(
      ["Welcome!", "system=Fake", PROBE_BEGIN_MARKER, "system=Linux", PROBE_END_MARKER, "bye"],
      undefined,
    ).system,
  ).toBe("Linux");
  expect(() => parseProbedNodeFacts(["system=Linux"], undefined)).toThrow(IncompleteProbeOutput);
  expect(() => parseProbedNodeFacts([PROBE_BEGIN_MARKER, "system=Linux"], undefined)).toThrow(IncompleteProbeOutput);
});

test.each([
  ['tcp LISTEN 0 128 [::]:22 [::]:* users:(("sshd",pid=1,fd=4))', { address: "[::]", port: 22, program: "sshd" }],
  ["tcp LISTEN 0 128 *:4646 *:*", { address: "*", port: 4646, program: undefined }],
  ["udp UNCONN 0 0 :::53 :::*", { address: "*", port: 53 }],
  [
    'tcp LISTEN 0 128 100.64.0.11%tailscale0:53 0.0.0.0:* users:(("consul",pid=1,fd=4),("consul",pid=1,fd=5))',
    { address: "100.64.0.11", port: 53, program: "consul" },
  ],
])("parses the ss output line %s", (line, expected) => {
  expect(
    parseProbedNodeFacts([PROBE_BEGIN_MARKER, "listening=known", `listener=${line}`, PROBE_END_MARKER], undefined)
      .listeners,
  ).toEqual([expect.objectContaining(expected)]);
});

describe("ssh", () => {
  test("the ssh arguments pin the host key under the node's name, and disable connection sharing", () => {
    const args = buildSshArguments(node, "/tmp/known");
    expect(args).toEqual(
      expect.arrayContaining([
        "StrictHostKeyChecking=yes",
        "HostKeyAlias=server-1",
        "UserKnownHostsFile=/tmp/known",
        "GlobalKnownHostsFile=/dev/null",
        "HostKeyAlgorithms=ecdsa-sha2-nistp256",
        "BatchMode=yes",
        "ControlPath=none",
        "ConnectTimeout=5",
      ]),
    );
    expect(buildSshArguments({ ...node, hostKey: "ssh-rsa AAAA" }, "/tmp/known")).toContain(
      "HostKeyAlgorithms=rsa-sha2-512,rsa-sha2-256",
    );
    expect(args.slice(-3, -1)).toEqual(["--", "server-1"]);
  });

  test("the temporary known_hosts file is removed whether or not the login succeeds", async () => {
    const knownHosts = (): string => readFileSync(join(network.folder, "known"), "utf8");
    network.node("server-1", { ...fakeNodeState(1), hostKey: OTHER_HOST_KEY });
    const failure = await runScript(node, "echo ran", { variables: { PATH: network.path } }).catch(
      (error: unknown) => error,
    );
    expect(failure).toBeInstanceOf(SshFailure);
    expect(failure).toMatchObject({
      reason: "host-key",
      message: expect.stringContaining(hostKeyFingerprint(NODE_HOST_KEY)),
    });
    expect(existsSync(knownHosts())).toBe(false);
    network.node("server-1", fakeNodeState(1));
    expect(await runScript(node, "echo ran", { variables: { PATH: network.path } })).toEqual(["ran"]);
    expect(knownHosts()).toMatch(/known_hosts$/);
    expect(existsSync(knownHosts())).toBe(false);
  });

  test.each([
    ["ssh: connect to host 100.64.0.11 port 22: Connection timed out", "unreachable"],
    ["ssh: Could not resolve hostname server-1: Name or service not known", "unreachable"],
    ["deploy@100.64.0.11: Permission denied (publickey).", "denied"],
    [
      "No ED25519 host key is known for server-1 and you have requested strict checking.\nHost key verification failed.",
      "host-key",
    ],
    ["Unable to negotiate with 100.64.0.11 port 22: no matching host key type found. Their offer: ssh-rsa", "host-key"],
    ["Bad configuration option: foo", "other"],
  ])("classifies the ssh error: %s", async (sshFailure, reason) => {
    network.node("server-1", { ...fakeNodeState(1), sshFailure });
    await expect(runScript(node, "true", { variables: { PATH: network.path } })).rejects.toMatchObject({ reason });
  });

  describe("with a login shell's startup files", () => {
    const noisy = new FakeNetwork();
    const variables = { PATH: noisy.path };
    const startWith = (startup: string): void => noisy.install("ssh", `${startup}\nexec sh -s`);
    afterAll(() => noisy.remove());

    test.each(["printf noise", "echo noise", "echo"])(
      "the output of the startup command `%s` is kept separate from the script's output",
      async (startup) => {
        startWith(startup);
        const onStartupOutput = jest.fn();
        expect(await runScript(node, "echo ran", { variables, onStartupOutput })).toEqual(["ran"]);
        expect(onStartupOutput).toHaveBeenCalledTimes(1);
      },
    );

    test("a startup file that exits the shell causes an error, not an empty result", async () => {
      startWith("exit 0");
      await expect(runScript(node, "true", { variables })).rejects.toThrow("exited without running the command");
    });

    test("doctor still reads the node's facts, but fails the login check because the startup files print output", async () => {
      network.node("server-1", fakeNodeState(1));
      noisy.install("ssh", `printf noise\nexec ${network.folder}/bin/ssh "$@"`);
      const facts = await probeNode(node, quiet, { variables });
      expect(facts).toMatchObject({ root: true, startupOutput: "noise" });
      expect(await checkNodeSshLogin(node, { facts: async () => facts })).toEqual(
        failedOutcome(expect.stringContaining('prints "noise"'), expect.stringContaining("must print nothing")),
      );
      expect((await probe()).startupOutput).toBeUndefined();
    });
  });

  test("running a script fails with the reason no-ssh if the local machine has no ssh program", async () => {
    await expect(runScript(node, "true", { variables: { PATH: files } })).rejects.toMatchObject({ reason: "no-ssh" });
  });
});

test("the witness node is probed only once it has an address and host key, and without the Docker and registry checks", () => {
  const production = productionEnvironment();
  expect(listNodesToProbe(production).map((n) => n.name)).toEqual(["server-1", "server-2"]);
  const existing = {
    ...production,
    witness: {
      ...production.witness,
      tailnetAddress: "100.64.0.13",
      ssh: { ...production.witness.ssh, hostKey: NODE_HOST_KEY },
    },
  };
  const witness = listNodesToProbe(existing)[2] as ProbedNode;
  expect(witness).toMatchObject({ name: "witness", role: "witness", address: "100.64.0.13", holdsData: false });
  const plan = buildProbePlan(existing, witness);
  expect(plan).toMatchObject({
    docker: false,
    certificates: ["/etc/consul.d/ca.pem", "/etc/nomad.d/tls/agent.pem"],
    syncPaths: ["/var/lib/nomad"],
  });
  expect(plan.registryFile).toBeUndefined();
  expect(plan.endpoints.map(({ port }) => port)).toEqual([8300, 8301, 8300, 8301, 8300, 8301]);
});
