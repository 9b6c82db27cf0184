/**
 * A container that simulates a machine in the lab, with a fixed address, ports published on loopback, and files
 * uploaded before its first start.
 */
import { Container, type ContainerConfig } from "@cdktf/provider-docker/lib/container";
import { Volume } from "@cdktf/provider-docker/lib/volume";
import { Construct } from "constructs";
import { Duration } from "../../contracts/units";
import { isolatedResolver, isolationScript } from "./isolation";
import { containerAddress, containerName, HEALTH_CHECK_LABEL } from "./names";
import { hasAddressCheck, sidecarJoinScript, type TailnetJoinConfig } from "./membership";
import type { Lab } from "../environments/schema";

/** The fields of LabTailnet that a machine needs to join the tailnet. */
interface LabTailnetAccess {
  readonly membership: TailnetJoinConfig;
  readonly memberImage: string;
}

/** The only host address on which the lab publishes ports. */
const LOOPBACK = "127.0.0.1";
/**
 * How long a deploy waits for a machine's health check to pass. On an idle host, three Consul servers elect a leader in
 * a few seconds.
 */
const HEALTHY_TIMEOUT = Duration.minutes(2);

/**
 * Container attributes for Terraform's `ignore_changes`, because a difference in them would replace the container.
 * Docker adds default `log-opts` and ulimits, and containers created by an earlier release have a Docker health check.
 */
export const IGNORED_CONTAINER_ATTRIBUTES = ["healthcheck", "log_opts", "ulimit"] as const;

/**
 * Environment variables that limit a Go program to one thread. For a program that mostly handles small packets, each
 * packet would otherwise wake every thread. Do not use for Nomad: large requests would delay its Raft heartbeats.
 */
export const SINGLE_THREADED_GO = { GOMAXPROCS: "1" } as const;

/** The TUN device, which tailscaled needs to create its network interface. */
export const TUN = { hostPath: "/dev/net/tun", containerPath: "/dev/net/tun", permissions: "rwm" };

/** Network settings that all lab machines share. */
export interface LabNetworkProps {
  readonly lab: Lab;
  /** Name of the container network, as a Terraform expression that creates a dependency on it. */
  readonly network: string;
  /** The tailnet that the machines join. @default none: they communicate over the Docker network */
  readonly tailnet?: LabTailnetAccess;
}

export interface MachineFile {
  readonly path: string;
  readonly content: string;
  /** File mode in octal. @default "0644" */
  readonly mode?: string;
}

export interface LabMachineProps extends LabNetworkProps {
  readonly name: string;
  readonly address: string;
  /** Image with a tag, or an image id. */
  readonly image: string;
  readonly entrypoint?: string[];
  readonly command?: string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Files that are uploaded before the container's first start. @default none */
  readonly files?: readonly MachineFile[];
  /** Volume names by mount path. A volume survives its container, and is destroyed with the stack. @default none */
  readonly volumes?: Readonly<Record<string, string>>;
  /** Upstream DNS servers for names outside the container network. @default `isolatedResolver` */
  readonly dns?: string[];
  /** Additional DNS names in the container network. @default none */
  readonly aliases?: string[];
  /**
   * Ports to publish on the host's loopback.
   * @default the machine's entries in `lab.published`; none if the lab has a tailnet, because the container that
   * simulates the operator's device then forwards the ports
   */
  readonly published?: readonly { readonly port: number; readonly on: number }[];
  /**
   * Health check command, which exits with 0 once the machine is ready. The deploy and `lab status` run it.
   * @default none: the deploy waits only for the container to start
   */
  readonly healthy?: string;
  /**
   * Another machine whose network namespace this one shares, and which publishes its ports.
   * @default the machine has its own address
   */
  readonly shares?: LabMachine;
  /** Additional `tailscale up` flags for joining the tailnet. @default none */
  readonly joinsWith?: string;
  /**
   * Whether the machine runs tailscaled itself, as production machines do.
   * @default false: a sidecar container runs it
   */
  readonly joinsItself?: boolean;
  /** Overrides of the container's configuration, such as a node's capabilities and cgroups. @default none */
  readonly container?: Partial<ContainerConfig>;
}

export class LabMachine extends Construct {
  readonly container: Container;

  constructor(scope: Construct, id: string, props: LabMachineProps) {
    super(scope, id);
    const { name } = props;
    const volumes = Object.entries(props.volumes ?? {}).map(([path, volume]) => ({
      containerPath: path,
      volumeName: new Volume(this, `volume-${volume}`, { name: `${containerName(name)}-${volume}` }).name,
    }));
    const env = Object.entries(props.env ?? {}).map(([key, value]) => `${key}=${value}`);
    const sidecar =
      props.tailnet && !props.shares && !props.joinsItself
        ? this.createTailnetSidecar(props, props.tailnet)
        : undefined;
    const namespaceOwner = props.shares?.container ?? sidecar;
    this.container = new Container(this, "container", {
      name: containerName(name),
      image: props.image,
      ...entrypointAndCommand(props, Boolean(props.tailnet && namespaceOwner)),
      ...(env.length ? { env } : {}),
      ...(namespaceOwner ? { networkMode: `container:${namespaceOwner.id}` } : this.networkSettings(props)),
      upload: (props.files ?? []).map(({ path, content, mode }) => ({
        file: path,
        content,
        permissions: mode ?? "0644",
      })),
      // Restart the container after Docker or the host restarts, unless it was stopped manually.
      restart: "unless-stopped",
      mustRun: true,
      ...(props.healthy && healthCheckSettings(name, props.healthy)),
      lifecycle: { ignoreChanges: [...IGNORED_CONTAINER_ATTRIBUTES] },
      ...props.container,
      volumes: [...volumes, ...((props.container?.volumes as ContainerConfig["volumes"] & object[]) ?? [])],
    });
  }

  /** Returns the container settings for the machine's hostname, DNS, network address and published ports. */
  private networkSettings(props: LabMachineProps): Partial<ContainerConfig> {
    const { lab, name, address, dns, aliases, network } = props;
    return {
      hostname: name,
      dns: dns ?? [isolatedResolver(lab)],
      networksAdvanced: [{ name: network, ipv4Address: containerAddress(lab, address), aliases }],
      ports: publishedPorts(props).map(({ port, on }) => ({ internal: port, external: on, ip: LOOPBACK })),
    };
  }

  /** Creates a sidecar container that joins the tailnet. The machine shares its network namespace. */
  private createTailnetSidecar(props: LabMachineProps, { memberImage, membership }: LabTailnetAccess): Container {
    const { name } = props;
    const key = `${membership.keys.containerPath}/${name}`;
    const env = {
      ...membership.env,
      TS_AUTHKEY: `file:${key}`,
      TS_AUTH_ONCE: "true",
      TS_HOSTNAME: name,
      TS_EXTRA_ARGS: `--login-server=${membership.env.CONTROL_SERVER}${props.joinsWith ? ` ${props.joinsWith}` : ""}`,
      TS_STATE_DIR: "/var/lib/tailscale",
      TS_USERSPACE: "false",
      TS_ACCEPT_DNS: "false",
      // Detect the firewall backend: the Tailscale image defaults to iptables-legacy, which many kernels lack.
      TS_DEBUG_FIREWALL_MODE: "auto",
    };
    return new Container(this, "member", {
      ...this.networkSettings(props),
      name: `${containerName(name)}-tailnet`,
      image: memberImage,
      entrypoint: [
        "/bin/sh",
        "-c",
        isolationScript(props.lab, props.address, publishedPorts(props)) + sidecarJoinScript(key),
      ],
      env: Object.entries(env).map(([variable, value]) => `${variable}=${value}`),
      upload: membership.files.map(({ path, content }) => ({ file: path, content })),
      volumes: [membership.keys],
      capabilities: { add: ["CAP_NET_ADMIN"] },
      devices: [TUN],
      restart: "unless-stopped",
      mustRun: true,
      lifecycle: { ignoreChanges: [...IGNORED_CONTAINER_ATTRIBUTES] },
    });
  }
}

/**
 * Returns container settings that make the deploy wait until `check` passes on a new machine. Docker's own health check
 * is not used, because it would keep running after the deploy.
 */
function healthCheckSettings(name: string, check: string): Partial<ContainerConfig> {
  const command = `deadline=$(($(date +%s) + ${HEALTHY_TIMEOUT.seconds}))
until docker exec ${containerName(name)} timeout 10 sh -c "$CHECK" >/dev/null 2>&1; do
  [ "$(date +%s)" -lt "$deadline" ] || { echo "ERROR: ${name} is not healthy after ${HEALTHY_TIMEOUT}. Fix: see its log: npm run gvfx -- lab logs ${name}"; exit 1; }
  sleep 3
done`;
  return {
    labels: [{ label: HEALTH_CHECK_LABEL, value: check }],
    provisioners: [{ type: "local-exec", command, environment: { CHECK: check } }],
  };
}

/** Returns the ports that a machine publishes on the host's loopback. */
export function publishedPorts({
  lab,
  name,
  tailnet,
  published,
}: Pick<LabMachineProps, "lab" | "name" | "tailnet" | "published">): NonNullable<LabMachineProps["published"]> {
  return published ?? (tailnet ? [] : lab.published.filter((port) => port.machine === name));
}

/**
 * Returns the container's entrypoint and command. If `waits` is set, the entrypoint first waits until the machine has
 * its tailnet address. Programs bind to that address, and a connection from the temporary address that headscale
 * assigns first would hang once the address changes.
 */
function entrypointAndCommand(
  { entrypoint, command, address }: LabMachineProps,
  waits: boolean,
): Partial<ContainerConfig> {
  if (!waits || !entrypoint) return { ...(entrypoint ? { entrypoint } : {}), ...(command ? { command } : {}) };
  const wait = `until ${hasAddressCheck(address)}; do sleep 0.2; done; exec "$0" "$@"`;
  return { entrypoint: ["/bin/sh", "-c", wait, ...entrypoint], ...(command ? { command } : {}) };
}
