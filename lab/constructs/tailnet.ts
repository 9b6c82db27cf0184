/**
 * The lab's tailnet: a headscale control server, and each machine's initial owner. The initial access policy simulates
 * an operator who already runs Consul and Vault on a tailnet. The foundation stack merges the platform's rules into
 * that policy.
 */
import { Volume } from "@cdktf/provider-docker/lib/volume";
import { Construct } from "constructs";
import { CLUSTER_PORTS } from "../../contracts/services";
import { tailnetTags } from "../../constructs/tailnet/tags";
import type { TailnetEnvironment } from "../../constructs/tailnet/policy-types";
import type { LabCa } from "./ca";
import { LabMachine, SINGLE_THREADED_GO, type LabNetworkProps } from "./machine";
import { EXIT_NODE_TAG, listLabTailnetDevices, EXTERNAL_SERVICE_TAG } from "./members";
import { containerAddress, containerName, HEADSCALE_DUMMY_ADDRESS } from "./names";
import type { SystemdMachineFactory } from "./nodes";
import { hasAddressCheck, type TailnetJoinConfig } from "./membership";

const CONTROL_SERVER_NAME = "control";
const CA_PATH = "/etc/tailnet/ca.pem";
const AUTH_KEYS_DIRECTORY = "/keys";
const FORWARDING_CONFIG_PATH = "/etc/haproxy-forwarding.cfg";
/**
 * Range from which headscale assigns addresses, sequentially from its start. Assigned addresses therefore never collide
 * with the fixed addresses in the environment file.
 */
const HEADSCALE_ADDRESS_RANGE = "100.126.0.0/15";

/** Port of one of the operator's own services, which the platform does not use. */
export const NON_PLATFORM_SERVICE_PORT = 8096;

export interface LabTailnetProps extends Omit<LabNetworkProps, "tailnet"> {
  readonly environment: TailnetEnvironment;
  readonly authority: LabCa;
}

export class LabTailnet extends Construct {
  readonly membership: TailnetJoinConfig;
  /** Image of the Tailscale sidecar container, for machines that do not run tailscaled themselves. */
  readonly memberImage: string;

  constructor(scope: Construct, id: string, { environment, authority: ca, ...network }: LabTailnetProps) {
    super(scope, id);
    const { lab } = network;
    const { control, member } = lab.tailnet!;
    this.memberImage = member;
    const keys = new Volume(this, "keys", { name: `${containerName(CONTROL_SERVER_NAME)}-keys` }).name;
    const address = containerAddress(lab, HEADSCALE_DUMMY_ADDRESS);
    const { cert, key } = ca.issue(CONTROL_SERVER_NAME, { address, dnsNames: [] });
    const server = `https://${address}`;

    new LabMachine(this, CONTROL_SERVER_NAME, {
      ...network,
      name: CONTROL_SERVER_NAME,
      address: HEADSCALE_DUMMY_ADDRESS,
      image: control,
      published: [],
      files: [
        { path: "/etc/headscale/config.yaml", content: JSON.stringify(headscaleConfig(environment, server, address)) },
        { path: "/etc/headscale/policy.json", content: JSON.stringify(existingPolicy(environment)) },
        {
          path: "/etc/headscale/members",
          content: listLabTailnetDevices(environment, lab)
            // Create no auth key for the witness here, because it joins with the auth key that the foundation stack
            // creates.
            .map(({ name, address: wanted, owner }) =>
              [name, wanted, name === environment.witness.name && !lab.existing ? "-" : owner].join(" ").concat("\n"),
            )
            .join(""),
        },
        { path: "/etc/headscale/server.pem", content: cert },
        { path: "/etc/headscale/server-key.pem", content: key, mode: "0600" },
      ],
      volumes: { "/var/lib/headscale": "data" },
      container: { volumes: [{ volumeName: keys, containerPath: AUTH_KEYS_DIRECTORY }] },
    });

    this.membership = {
      env: {
        CONTROL_SERVER: server,
        SSL_CERT_FILE: CA_PATH,
        // Send no logs to Tailscale, and request no port mappings from routers.
        TS_NO_LOGS_NO_SUPPORT: "true",
        TS_DISABLE_PORTMAPPER: "1",
        ...SINGLE_THREADED_GO,
      },
      files: [{ path: CA_PATH, content: ca.caPem }],
      keys: { volumeName: keys, containerPath: AUTH_KEYS_DIRECTORY, readOnly: true },
    };
  }
}

/** Returns a headscale configuration that works without internet access. It is written as JSON, which is valid YAML. */
function headscaleConfig({ consul, nodes }: TailnetEnvironment, server: string, address: string): object {
  const data = (name: string): string => `/var/lib/headscale/${name}`;
  return {
    server_url: server,
    listen_addr: "0.0.0.0:443",
    metrics_listen_addr: "127.0.0.1:9090",
    unix_socket: "/run/headscale.sock",
    tls_cert_path: "/etc/headscale/server.pem",
    tls_key_path: "/etc/headscale/server-key.pem",
    noise: { private_key_path: data("noise.key") },
    prefixes: { v4: HEADSCALE_ADDRESS_RANGE, allocation: "sequential" },
    database: { type: "sqlite", sqlite: { path: data("db.sqlite"), write_ahead_log: true } },
    policy: { mode: "database" },
    derp: {
      server: {
        enabled: true,
        region_id: 900,
        region_code: "lab",
        region_name: "lab",
        stun_listen_addr: "0.0.0.0:3478",
        private_key_path: data("derp.key"),
        automatically_add_embedded_derp_region: true,
        ipv4: address,
      },
      urls: [],
      auto_update_enabled: false,
    },
    dns: {
      magic_dns: true,
      base_domain: "lab.internal",
      override_local_dns: false,
      nameservers: { global: [], split: { [consul.domain]: nodes.map((node) => node.tailnetAddress) } },
    },
    disable_check_updates: true,
    logtail: { enabled: false },
  };
}

function existingPolicy(environment: TailnetEnvironment): object {
  const { tailnet, consul } = environment;
  const [operator] = tailnet.operators;
  const { consulTag, vaultTag } = tailnet;
  if (!consulTag || !vaultTag) return personalPolicy(operator);
  const peers = [...new Set([consulTag, vaultTag])];
  const joined = [...peers, EXTERNAL_SERVICE_TAG, EXIT_NODE_TAG, tailnetTags(environment).legacy];
  return {
    tagOwners: Object.fromEntries(joined.map((tag) => [tag, [operator]])),
    grants: [
      { src: [consulTag], dst: [consulTag], ip: ["*"] },
      {
        src: [operator],
        dst: [consulTag],
        ip: [
          `tcp:${new URL(consul.address).protocol === "https:" ? CLUSTER_PORTS.consulHttps : CLUSTER_PORTS.consulHttp}`,
        ],
      },
      // Let the operator use SSH between their own devices, which include the Nomad nodes until the foundation stack
      // gives the nodes their Tailscale tags.
      { src: [operator], dst: [operator], ip: [`tcp:${CLUSTER_PORTS.ssh}`] },
      { src: [operator], dst: [vaultTag], ip: [`tcp:${CLUSTER_PORTS.vault}`] },
      // Let every member reach the simulated external services and the exit node, because headscale hides a machine
      // from members that may not reach it.
      { src: ["*"], dst: [EXTERNAL_SERVICE_TAG, EXIT_NODE_TAG], ip: ["*"] },
    ],
    autoApprovers: { exitNode: [EXIT_NODE_TAG] },
    // Enable Tailscale's network map cache, so that a machine keeps its address and peers if it boots while the control
    // server is down.
    nodeAttrs: [{ target: ["*"], attr: ["cache-network-maps"] }],
  };
}

/**
 * Returns the policy of a single-user tailnet: that user's devices reach each other, and every device may connect to
 * one port that the platform does not use.
 */
function personalPolicy(operator: string): object {
  return {
    tagOwners: { [EXTERNAL_SERVICE_TAG]: [operator], [EXIT_NODE_TAG]: [operator] },
    grants: [
      { src: [operator], dst: [operator], ip: ["*"] },
      { src: ["*"], dst: ["*"], ip: [`tcp:${NON_PLATFORM_SERVICE_PORT}`] },
      { src: ["*"], dst: [EXTERNAL_SERVICE_TAG, EXIT_NODE_TAG], ip: ["*"] },
    ],
    autoApprovers: { exitNode: [EXIT_NODE_TAG] },
    nodeAttrs: [{ target: ["*"], attr: ["cache-network-maps"] }],
  };
}

/** Creates an exit node that predates the platform. The platform may use it, but does not manage it. */
export function createExitNodeMachine(scope: Construct, network: LabNetworkProps): void {
  new LabMachine(scope, "exit", {
    ...network,
    name: "exit",
    address: network.lab.tailnet!.exit,
    image: network.lab.images.node,
    entrypoint: ["sleep", "infinity"],
    joinsWith: "--advertise-exit-node",
    container: { init: true },
  });
}

/**
 * Creates the container that simulates the operator's tailnet device. Connections to the lab's published ports are
 * forwarded through it, so the tailnet policy applies to them as it does to an operator.
 * @param system creates the device as a full machine that can run commands.
 * @default the device only forwards connections
 */
export function operatorMachine(
  scope: Construct,
  network: LabNetworkProps,
  environment: TailnetEnvironment,
  system?: SystemdMachineFactory,
): void {
  const { lab } = network;
  const members = listLabTailnetDevices(environment, lab);
  const forwards = lab.published.flatMap(({ machine, port, on }) =>
    members.filter(({ name }) => name === machine).map(({ address }) => ({ to: `${address}:${port}`, on })),
  );
  // Reach the headscale server over the Docker network, since it is not a tailnet member. HAProxy makes the TLS
  // connection on behalf of Terraform's Tailscale provider, which does not trust the lab's CA.
  const control = lab.published.filter(({ machine }) => machine === CONTROL_SERVER_NAME);
  const api = `${containerAddress(lab, HEADSCALE_DUMMY_ADDRESS)}:443 ssl verify required ca-file ${CA_PATH}`;
  const all = [...forwards, ...control.map(({ on }) => ({ to: api, on }))];
  const address = lab.tailnet!.operator;
  const published = all.map(({ on }) => ({ port: on, on }));
  const operator =
    system?.("operator", address, { published, docker: true }) ??
    new LabMachine(scope, "operator", {
      ...network,
      name: "operator",
      address,
      image: lab.images.node,
      entrypoint: ["sleep", "infinity"],
      container: { init: true },
      published,
    });
  new LabMachine(scope, "entrance", {
    ...network,
    name: "entrance",
    address,
    shares: operator,
    healthy: hasAddressCheck(address),
    image: lab.sources.haproxy,
    entrypoint: ["haproxy", "-W", "-db", "-f", FORWARDING_CONFIG_PATH],
    files: [
      ...network.tailnet!.membership.files,
      {
        path: FORWARDING_CONFIG_PATH,
        content: `defaults
  mode tcp
  timeout connect 5s
  timeout client 1h
  timeout server 1h
${all.map(({ to, on }) => `listen on-${on}\n  bind :${on}\n  server there ${to}\n`).join("")}`,
      },
    ],
  });
}
