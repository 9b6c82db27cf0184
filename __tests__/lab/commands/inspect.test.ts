import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Command } from "commander";
import { declareExitCodes } from "../../../scripts/command/exit-codes";
import { parsed } from "../../command/support/parsed";
import { expectTranscript } from "../../command/support/transcript";
import { loadEnvironment } from "../../../environments/load";
import type { LabEndpointsAndCredentials } from "../../../lab/systems/credentials";
import { DockerError } from "../../../scripts/systems/docker";
import { LabDockerClient } from "../../../lab/systems/docker";
import { registerLogsAndExecCommands, type LabLogsAndExecDependencies } from "../../../lab/commands/logs-and-exec";
import { connectToLabNomad } from "../../../lab/systems/clients";
import { formatLabEndpoints, formatPublishedEndpoints, formatLabShellExports } from "../../../lab/systems/endpoints";
import type { NomadAllocation, NomadClient } from "../../../scripts/systems/nomad/client";

const env = loadEnvironment("lab");
const lab = env.lab!;
let folder: string;
beforeEach(() => void (folder = mkdtempSync(join(tmpdir(), "gvfx-look-"))));
afterEach(() => rmSync(folder, { recursive: true, force: true }));

/** Returns an engine whose CLI is replaced by a shell script. */
function engineOf(script: string): LabDockerClient {
  const program = join(folder, "docker");
  writeFileSync(program, `#!/bin/sh\n${script}\n`);
  chmodSync(program, 0o755);
  return new LabDockerClient([program]);
}

const allocation = (id: string, node: string, more: Partial<NomadAllocation> = {}): NomadAllocation => ({
  id,
  jobId: "gvfx-api",
  group: "api",
  version: 0,
  node,
  desired: "run",
  status: "running",
  createdAt: 1,
  tasks: [{ name: "api", state: "running", failed: false, restarts: 0, lastEvent: "Started" }],
  ...more,
});

/** Runs `lab logs` or `lab exec`. */
async function run(args: readonly string[], io: LabLogsAndExecDependencies) {
  const [written, errorOutput]: [string[], string[]] = [[], []];
  const command = declareExitCodes(new Command("lab"), { onError: 1 });
  registerLogsAndExecCommands(command, () => env, { ...io, write: (text) => void written.push(text) });
  try {
    await parsed(command, [...args], (text) => void errorOutput.push(text));
    return { written: written.join("\n"), errorOutput: errorOutput.join("\n"), status: process.exitCode };
  } finally {
    process.exitCode = undefined;
  }
}

async function transcript([name, ...args]: readonly string[], io: LabLogsAndExecDependencies, scene?: string) {
  expectTranscript(`lab ${name}`, args, await run([name, ...args], io), [], scene);
}

/** Returns a double of Nomad. */
const nomadOf = (client: Partial<NomadClient>) => () => client as NomadClient;

describe("the lab's Docker client", () => {
  const reason = (engine: LabDockerClient) =>
    engine.text(["ps"]).then(
      () => "none",
      (error: DockerError) => [error.reason, error.message],
    );

  test.each([
    [
      "Cannot connect to the Docker daemon at unix:///var/run/docker.sock. Is the docker daemon running?",
      "not-running",
      /docker context ls.*DOCKER_HOST/,
    ],
    [
      "permission denied while trying to connect to the Docker daemon socket at unix:///var/run/docker.sock",
      "permission",
      /usermod -aG docker/,
    ],
    ["Error: No such container: x", "no-container", /No such container/],
    ["something else", "failed", /^docker ps .*: something else$/],
  ])(
    "maps the Docker CLI error '%s' to a failure reason and a matching message",
    async (complaint, expected, message) => {
      const [why, text] = await reason(engineOf(`echo "${complaint}" >&2; exit 1`));
      expect(why).toBe(expected);
      expect(text).toMatch(message);
    },
  );

  test("reports a missing Docker CLI as no-program, and names the program in the error", async () => {
    expect(await reason(new LabDockerClient(["no-such-program-at-all"]))).toEqual([
      "no-program",
      expect.stringContaining(" no-such-program-at-all "),
    ]);
  });

  test("points to the node's journal when the unreachable Docker daemon is the one inside a lab node", async () => {
    const [why, text] = await reason(
      engineOf('echo "Cannot connect to the Docker daemon" >&2; exit 1').inside("gvfx-lab-server-1"),
    );
    expect([why, text]).toEqual([
      "not-running",
      expect.stringMatching(/docker exec gvfx-lab-server-1 journalctl -u docker/),
    ]);
  });

  test("rejects a running command as interrupted when its abort signal fires", async () => {
    const stop = new AbortController();
    const call = engineOf("exec sleep 10").text(["ps"], { signal: stop.signal });
    stop.abort();
    await expect(call).rejects.toMatchObject({ reason: "interrupted" });
  });

  test("emits complete lines, however the output is chunked", async () => {
    const lines: string[] = [];
    expect(
      await engineOf("printf 'one\\ntw'; sleep 0.1; printf 'o\\nlast'; exit 3").follow([], (line) => lines.push(line)),
    ).toBe(3);
    expect(lines).toEqual(["one", "two", "last"]);
  });
});

describe("lab logs", () => {
  const write = async (line: string, client: Partial<NomadClient> = {}) =>
    (await run(`logs --tail 7 ${line}`.split(" "), { engine: echo(), nomad: nomadOf(client) })).written.split("\n");
  const echo = () => engineOf('echo "$@"');

  test("reads the systemd journal for a Nomad node, and docker logs for any other machine", async () => {
    expect(await write("consul-2")).toEqual(["logs --tail 7 gvfx-lab-consul-2"]);
    expect(await write("server-1 --unit nomad")).toEqual([
      "exec gvfx-lab-server-1 journalctl --no-pager -n 7 -u nomad",
    ]);
    expect(await write("server-1 --unit nomad --follow")).toEqual([
      "exec gvfx-lab-server-1 journalctl --no-pager -n 7 -u nomad -f",
    ]);
  });

  test("prints the logs of each of a job's containers, with the node and task as a prefix on each line", async () => {
    const client = {
      allocations: async () => [allocation("aaaaaaaa", "server-1"), allocation("bbbbbbbb", "server-2")],
    };
    expect((await write("api", client)).sort()).toEqual([
      "server-1/api | exec gvfx-lab-server-1 docker logs --tail 7 api-aaaaaaaa",
      "server-2/api | exec gvfx-lab-server-2 docker logs --tail 7 api-bbbbbbbb",
    ]);
  });

  test("fetches the logs of a job's newest failed allocation from Nomad, because its container no longer exists", async () => {
    const failed = (id: string, createdAt: number) =>
      allocation(id, "server-1", {
        status: "failed",
        createdAt,
        tasks: [
          {
            name: "api",
            state: "dead",
            failed: true,
            restarts: 2,
            lastEvent: "Not Restarting: Exceeded allowed attempts",
          },
        ],
      });
    const requested: string[] = [];
    const client = {
      allocations: async () => [failed("cccccccc-old", 1), failed("dddddddd-new", 2)],
      taskLog: async (id: string, _task: string, stream: string) => (
        requested.push(`${id} ${stream}`),
        stream === "stderr" ? "first\nTypeError: x\n" : undefined
      ),
    };
    await transcript(["logs", "gvfx-api", "--tail", "1"], { engine: echo(), nomad: nomadOf(client) });
    expect(requested).toEqual(["dddddddd-new stdout", "dddddddd-new stderr"]);
  });

  const none = nomadOf({ allocations: async () => [] });
  const undeployed = () => connectToLabNomad(env, {} as LabEndpointsAndCredentials);
  test.each([
    ["no such name", ["nobody"], undeployed],
    ["Nomad is not deployed", ["gvfx-api"], undeployed],
    ["a job without an allocation", ["gvfx-api"], none],
    ["a log that cannot be read", ["server-2"], undeployed],
    ["a machine without units", ["consul-1", "--unit", "nomad"], undeployed],
  ])("explains why it cannot show logs (case: %s)", (scene, args, nomad) =>
    transcript(["logs", ...args], { engine: engineOf("exit 1"), nomad }, scene),
  );
});

describe("lab exec", () => {
  const allocations = [allocation("aaaaaaaa", "server-1"), allocation("bbbbbbbb", "server-2")];
  const nomad = nomadOf({ allocations: async () => allocations });
  const args = async (line: string, terminal = false) => {
    const engine = engineOf(`printf %s "$*" >${folder}/args`);
    await run(`exec ${line} -- ls -l`.split(" "), { engine, nomad, terminal });
    return readFileSync(join(folder, "args"), "utf8");
  };

  test("runs docker exec on a machine, and a nested docker exec through the node for a job's container", async () => {
    expect(await args("device")).toBe("exec -i gvfx-lab-device ls -l");
    expect(await args("device", true)).toBe("exec -it gvfx-lab-device ls -l");
    expect(await args("gvfx-api")).toBe("exec -i gvfx-lab-server-1 docker exec -i api-aaaaaaaa ls -l");
    expect(await args("api --node server-2", true)).toBe(
      "exec -it gvfx-lab-server-2 docker exec -it api-bbbbbbbb ls -l",
    );
  });

  test.each([
    ["", "gvfx-api", "--task", "other"],
    ["a job that does not run", "gvfx-worker"],
    ["no such name", "nobody"],
  ])("lists the valid targets when the requested machine, job or task is not found (case: %s)", (scene, ...named) =>
    transcript(["exec", ...named, "--", "ls"], { engine: engineOf("exit 1"), nomad }, scene),
  );

  test("returns the exit status of the command that it ran", async () => {
    expect((await run(["exec", "device", "false"], { engine: engineOf("exit 7") })).status).toBe(7);
  });
});

describe("lab open", () => {
  const access = {
    consul: { address: "https://127.0.0.1:18501", token: "consul-secret", caPem: "ca" },
    vault: { address: "https://127.0.0.1:18200", token: "it's-a-secret", caPem: "ca" },
    nomad: { address: "https://127.0.0.1:14646", token: "nomad-secret", caPem: "nomad-ca" },
    sshPrivateKey: "",
    hostKeys: {},
  } satisfies LabEndpointsAndCredentials;
  const ca = { lab: "/lab.pem", nomad: "/nomad.pem" };

  const opens = (of: LabEndpointsAndCredentials, args: readonly string[], scene?: string): void => {
    const sources = { access: () => of, writeCaFile: (name: string) => `/${name}.pem`, writeSsh: () => ["-i", "id"] };
    const written = formatLabEndpoints(env, lab, { tokens: args.includes("--tokens"), env: false }, sources);
    expectTranscript("lab open", args, { written, status: 0 }, [], scene);
  };

  test("prints the lab's URLs, and includes the Nomad, Consul and OpenBao tokens only with --tokens", () => {
    opens(access, []);
    const hidden = formatPublishedEndpoints(env, lab, access, ca, { tokens: false, ssh: ["-i", "id"] });
    expect(hidden).not.toMatch(/-secret/);
    expect(hidden).toMatch(/API +http:\/\/127\.0\.0\.1:18787 {2}http:\/\/127\.0\.0\.1:28787/);
    expect(hidden).toMatch(/Nomad +https:\/\/127\.0\.0\.1:14646\/ui /);
    expect(formatPublishedEndpoints(env, lab, access, ca, { tokens: true, ssh: ["-i", "id"] })).toMatch(
      /nomad-secret[^]*consul-secret[^]*it's-a-secret/,
    );
  });

  test("omits Nomad's token and NOMAD_* variables until the foundation stack is deployed", () => {
    opens({ ...access, nomad: undefined }, ["--tokens"], "before foundation is deployed");
    expect(
      formatLabShellExports(env, { ...access, nomad: undefined }, { ...ca, nomad: undefined }, () => "key"),
    ).not.toContain("NOMAD");
  });

  test("exports the environment variables of the Nomad, Consul and OpenBao CLIs, quoted for a shell", () => {
    const exports = formatLabShellExports(env, access, ca, () => "key");
    expect(exports.split("\n")).toEqual(
      expect.arrayContaining([
        "export NOMAD_ADDR='https://127.0.0.1:14646'",
        "export NOMAD_NAMESPACE='gvfx'",
        "export NOMAD_CACERT=''",
        "export NOMAD_CAPATH='/nomad.pem'",
        "export CONSUL_HTTP_ADDR='https://127.0.0.1:18501'",
        "export VAULT_TOKEN='it'\\''s-a-secret'",
        "export BAO_CACERT='/lab.pem'",
      ]),
    );
  });
});
