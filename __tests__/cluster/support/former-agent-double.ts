/**
 * Double of a Nomad agent that awaits adoption. Its responses have the layout and fields of Nomad 1.11.3's, cut to
 * those that matter.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { PINNED_VERSIONS } from "../../../contracts/versions";
import { NodeDouble } from "./node-double";

export const SERVERS = ["100.64.0.11", "100.64.0.12", "100.64.0.13"];
export const FORMER_CONFIG = 'leave_on_interrupt = true\nclient {\n  node_class = "general"\n}\n';

export class FormerAgentDouble extends NodeDouble {
  constructor() {
    super("server-1", (input) => {
      input.nomad.adopt = { clients: ["100.64.0.14"] };
      input.declined = { nomadRpcTls: "the laptop must keep its job" };
      input.consul.servers = SERVERS;
    });
    this.write("etc/nomad.d/nomad.hcl", FORMER_CONFIG);
    this.write("etc/nomad.d/registry.json", "{}");
    this.write("etc/systemd/system/nomad.service", "former unit");
    this.write("etc/systemd/system/nomad.service.d/limits.conf", "former drop-in");
    this.write("var/lib/nomad/server/raft/raft.db", "state");
    this.runFormerAgent();
    this.set("former-unit", "nomad.service\n");
    this.set("unit.nomad.service", `${this.root}/etc/systemd/system/nomad.service\n`);

    this.agent();
    this.set("api.status.peers", JSON.stringify(SERVERS.map((address) => `${address}:4647`)));
    this.respond("agent.members", {
      Members: SERVERS.map((Addr, i) => ({ Addr, Name: `n${i}.global`, Status: "alive" })),
    });
    this.respond("operator.autopilot.health", { Healthy: true });
    this.set("api.operator.autopilot.configuration", '{"CleanupDeadServers":true,"MinQuorum":0}');
    this.respond("operator.scheduler.configuration", { Index: 5, SchedulerConfig: { SchedulerAlgorithm: "binpack" } });
    writeFileSync(join(this.stateFolder, "api.operator.snapshot"), gzipSync("snapshot"));
    this.respond("nodes", [
      { Address: SERVERS[0], Drivers: { docker: { Healthy: true } }, Name: "server-1", Status: "ready" },
      { Address: "100.64.0.14", Name: "laptop", Status: "ready" },
    ]);
    this.respond("allocations", [{ ClientStatus: "running", JobID: "site", Namespace: "default", NodeName: "laptop" }]);
    this.job("site");
    // The other two servers are ready to switch, and healthy afterwards.
    this.respond(
      "vars",
      SERVERS.map((Path) => ({ Path })),
    );
    for (const address of SERVERS.slice(1)) this.set(`healthy.${address}`);
  }

  runFormerAgent(): void {
    this.set("processes", "4026 7 /usr/bin/nomad agent -config /etc/nomad.d\n");
    this.set("active.nomad");
  }

  /** Replaces the agent's only configuration file. */
  configure(content: string, name: string = "nomad.hcl"): void {
    this.write(`etc/nomad.d/${name}`, content);
    this.agent({ Files: [`${this.root}/etc/nomad.d/${name}`] });
  }

  /** @param path below /v1, with dots for slashes */
  respond(path: string, body: unknown): void {
    this.set(`api.${path}`, `${JSON.stringify(body, undefined, 4)}\n`);
  }

  agent(config: object = {}, build: string = PINNED_VERSIONS.nomad, name: string = "server-1"): void {
    this.respond("agent.self", {
      config: {
        ACL: { Enabled: false },
        Client: { Enabled: true, NodePool: "" },
        Consuls: [{ ServiceIdentity: null }],
        DataDir: `${this.root}/var/lib/nomad`,
        Datacenter: "dc1",
        Files: [`${this.root}/etc/nomad.d/nomad.hcl`],
        Plugins: [
          { Args: null, Config: { enabled: true }, Name: "raw_exec" },
          { Args: null, Config: { volumes: [{ enabled: true }], gc: [{ image: false }] }, Name: "docker" },
        ],
        Ports: { HTTP: 4646, RPC: 4647, Serf: 4648 },
        Region: "global",
        TLSConfig: { EnableRPC: false },
        Vaults: [{ Enabled: null }],
        ...config,
      },
      member: { Name: `${name}.global`, Tags: { build } },
    });
  }

  /** Replaces the agent's jobs with this one job. */
  job(ID: string, spec: object = {}, { Namespace = "default", Status = "running" } = {}): void {
    this.respond("jobs", [{ ID, JobSummary: { JobID: ID, Namespace }, Namespace, Status }]);
    this.set(`api.job.${ID.replaceAll("/", ".")}`, JSON.stringify({ ID, ...spec }));
  }
}
