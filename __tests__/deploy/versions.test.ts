/** Tests that `gvfx deploy` and `gvfx doctor` refuse unusable `versions` before any node changes. */
import { production } from "../../environments/example";
import { parseEnvironment } from "../../environments/parse";
import type { Environment } from "../../environments/schema";
import { findUnusableVersions } from "../../environments/unusable-versions";
import { deployCommand } from "../../scripts/deploy/command";
import { checkConsulServersAcceptAgents } from "../../scripts/deploy/versions";
import { listDoctorChecks } from "../../scripts/health/doctor/command";
import type { ConsulMember } from "../../scripts/systems/consul/client";
import { parseEnvironmentForTradingCommands } from "../../scripts/trading/emergency/environment";
import { parsed } from "../command/support/parsed";

const sha256 = "5a".repeat(32);
const STATED = { nomad: { version: "2.0.5", sha256 }, consul: { version: "1.21.4", sha256 } };
/** `versions` as release 1.3.0 shipped it, with the checksums filled in. */
const OMITTED = { nomad: { sha256 }, consul: { sha256 } };
const withVersions = (versions: object): Environment => parseEnvironment("production", { ...production, versions });
const MACHINES = ["server-1", "server-2", "witness"];
const withOwnAgents = (env: Environment): Environment => ({
  ...env,
  consul: { ...env.consul, existingAgents: MACHINES },
});

test.each<[string, object, string[]]>([
  ["states its versions", STATED, []],
  ["has checksums but no versions", OMITTED, ["nomad", "consul"]],
  ["spreads the example's entry", { ...STATED, nomad: { ...production.versions.nomad, sha256 } }, ["nomad"]],
  ["spreads it and states the version", { ...STATED, nomad: { ...production.versions.nomad, ...STATED.nomad } }, []],
  [
    "keeps the URL of another version",
    { ...STATED, consul: { version: "2.0.4", sha256, url: "https://mirror.test/consul_1.21.4_linux_arm64.zip" } },
    ["consul"],
  ],
])("a file that %s", (_what, versions, programs) => {
  expect(findUnusableVersions(withVersions(versions)).map(({ program }) => program)).toEqual(programs);
});

test("Consul's version is not needed where foundation installs no agent", () => {
  expect(findUnusableVersions(withOwnAgents(withVersions({ ...STATED, consul: { sha256 } })))).toEqual([]);
});

test("a file without versions still loads for a halt, and doctor fails it only for a deploy", () => {
  const env = parseEnvironmentForTradingCommands("production", { ...production, versions: OMITTED });
  const checks = (forDeploy: boolean): string[] =>
    listDoctorChecks(env, { forDeploy }).flatMap(({ id }) => (id.startsWith("environment.versions.") ? id : []));
  expect([checks(true), checks(false)]).toEqual([["environment.versions.nomad", "environment.versions.consul"], []]);
});

test.each([[["--yes"]], [["foundation", "--yes"]]])("deploy %j refuses it before Terraform starts", async (args) => {
  const errors: string[] = [];
  const logError = (text: string): void => void errors.push(text);
  const unused = (): never => {
    throw new Error("the deploy went on");
  };
  const io = { variables: {}, write: unused, logError, terraform: unused, checkHealth: unused };
  await parsed(
    deployCommand(() => withVersions(OMITTED), io),
    args,
    logError,
  );
  const status = process.exitCode;
  process.exitCode = undefined;
  expect(status).toBe(1);
  expect(errors.join("\n")).toMatch(/versions.nomad has a checksum[^]*version: "2.0.5"[^]*version: "1.21.4"/);
});

describe("the Consul agents that a deploy installs", () => {
  const pinning = (version: string): Environment => withVersions({ ...STATED, consul: { version, sha256 } });
  const cluster = (servers: string, agents?: string) => async (): Promise<ConsulMember[]> => [
    { name: "consul-1", version: servers, server: true },
    ...(agents ? MACHINES.map((name) => ({ name, version: agents, server: false })) : []),
  ];

  test.each([
    ["2.1.1", "1.22.7", undefined],
    ["2.0.4", "1.21.4", "1.21.4"],
  ])("may not be %s while a server runs %s", async (pinned, servers, agents) => {
    await expect(checkConsulServersAcceptAgents(pinning(pinned), cluster(servers, agents))).rejects.toMatchObject({
      id: "consul-servers-older",
      data: { agents: pinned, servers: ["consul-1"] },
    });
  });

  test.each([
    ["1.20.6", "1.20.1", undefined],
    ["2.0.4", "2.1.1", "1.21.4"],
    ["1.21.4", "1.20.6", "1.21.4"],
  ])("may be %s with servers on %s and agents on %s", async (pinned, servers, agents) => {
    expect(await checkConsulServersAcceptAgents(pinning(pinned), cluster(servers, agents))).toBeUndefined();
  });

  test("are not compared where there are none", async () => {
    expect(await checkConsulServersAcceptAgents(withOwnAgents(pinning("2.1.1")), cluster("1.20.6"))).toBeUndefined();
  });

  test.each([() => Promise.reject(new Error("refused")), async () => []])(
    "get a warning, not a refusal, if the servers cannot be read",
    async (members) => {
      expect(await checkConsulServersAcceptAgents(pinning("2.1.1"), members)).toMatch(/^Warning: /);
    },
  );
});
