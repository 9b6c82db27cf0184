/** A container that is a machine of the lab: an address in the network, ports on loopback, files placed before its first start. */
import { Container, type ContainerConfig } from "@cdktf/provider-docker/lib/container";
import { Volume } from "@cdktf/provider-docker/lib/volume";
import { Construct } from "constructs";
import { Duration } from "../../contracts/units";
import type { Lab } from "../../environments/schema";
import { isolatedResolver, isolationScript } from "./isolation";
import { containerAddress, containerName } from "./names";
import type { LabTailnet } from "./tailnet";

/** The operator's way in; nothing is published on any other address. */
const LOOPBACK = "127.0.0.1";
/** How long a deploy waits until a machine's own check passes: three Consul servers elect a leader in a few seconds on an idle machine. */
const HEALTHY_WITHIN = Duration.minutes(2);
/** Each check starts a process in its machine: seven of them every second would take a whole core of a slow machine. */
const CHECKED_EVERY = Duration.seconds(10);

/** A container keeps its health check, but the provider would report a change of it at each deploy. */
export const KEPT_BY_ENGINE = ["healthcheck"] as const;

/** Device with which tailscaled makes its interface. */
export const TUN = { hostPath: "/dev/net/tun", containerPath: "/dev/net/tun", permissions: "rwm" };

/** What every machine of the lab shares. */
export interface LabNetworkProps {
  readonly lab: Lab;
  /** Name of the network, as an expression that waits for it. */
  readonly network: string;
  /** The tailnet that the machines join. @default none: the container network stands for it */
  readonly tailnet?: LabTailnet;
}

export interface MachineFile {
  readonly path: string;
  readonly content: string;
  /** Octal. @default "0644" */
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
  /** Placed before the first start. @default none */
  readonly files?: readonly MachineFile[];
  /** Volumes by the path where they are mounted; each outlives the container, and goes with the stack. @default none */
  readonly volumes?: Readonly<Record<string, string>>;
  /** Resolvers beyond the network's own. @default none */
  readonly dns?: string[];
  /** Further names in the network. @default none */
  readonly aliases?: string[];
  /** Ports on loopback. @default those that the environment publishes for it; on a tailnet none, since the operator has a device there */
  readonly published?: readonly { readonly port: number; readonly on: number }[];
  /** Command that exits 0 when the machine serves; the deploy waits for it. @default none: a started container is enough */
  readonly healthy?: string;
  /** A machine whose address and ports it shares, and that publishes them. @default it has an address of its own */
  readonly shares?: LabMachine;
  /** How the machine joins, beyond what all do; the program's own options. @default none */
  readonly joinsWith?: string;
  /** It runs tailscaled itself, as production's machines do. @default a container beside it does */
  readonly joinsItself?: boolean;
  /** What only a node needs: capabilities, cgroups. @default none */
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
    const beside = props.tailnet && !props.shares && !props.joinsItself ? this.member(props, props.tailnet) : undefined;
    this.container = new Container(this, "container", {
      name: containerName(name),
      image: props.image,
      ...programOf(props, beside !== undefined),
      ...(env.length ? { env } : {}),
      ...(props.shares || beside
        ? { networkMode: `container:${(props.shares?.container ?? beside)!.id}` }
        : this.place(props)),
      upload: (props.files ?? []).map(({ path, content, mode }) => ({
        file: path,
        content,
        permissions: mode ?? "0644",
      })),
      // Starts again with the engine or the host, unless it was stopped by hand.
      restart: "unless-stopped",
      mustRun: true,
      ...(props.healthy
        ? {
            healthcheck: {
              test: ["CMD-SHELL", props.healthy],
              interval: CHECKED_EVERY.toString(),
              timeout: "3s",
              retries: 3,
              startPeriod: "1m0s",
            },
            wait: true,
            waitTimeout: HEALTHY_WITHIN.seconds,
          }
        : {}),
      lifecycle: { ignoreChanges: [...KEPT_BY_ENGINE] },
      ...props.container,
      volumes: [...volumes, ...((props.container?.volumes as ContainerConfig["volumes"] & object[]) ?? [])],
    });
  }

  /** Its address in the container network, and its published ports. */
  private place(props: LabMachineProps): Partial<ContainerConfig> {
    const { lab, name, address, dns, aliases, network } = props;
    return {
      hostname: name,
      dns: dns ?? [isolatedResolver(lab)],
      networksAdvanced: [{ name: network, ipv4Address: containerAddress(lab, address), aliases }],
      ports: publishedPorts(props).map(({ port, on }) => ({ internal: port, external: on, ip: LOOPBACK })),
    };
  }

  /** A container that joins the tailnet. The machine shares its network. */
  private member(props: LabMachineProps, { memberImage, membership }: LabTailnet): Container {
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
      // The image defaults to iptables-legacy, which many current kernels lack.
      TS_DEBUG_FIREWALL_MODE: "auto",
    };
    return new Container(this, "member", {
      ...this.place(props),
      name: `${containerName(name)}-tailnet`,
      image: memberImage,
      // The control server may still be making the key.
      entrypoint: [
        "/bin/sh",
        "-c",
        `${isolationScript(props.lab, props.address, publishedPorts(props))}until [ -s ${key} ]; do sleep 0.2; done; exec /usr/local/bin/containerboot`,
      ],
      env: Object.entries(env).map(([variable, value]) => `${variable}=${value}`),
      upload: membership.files.map(({ path, content }) => ({ file: path, content })),
      volumes: [membership.keys],
      capabilities: { add: ["CAP_NET_ADMIN"] },
      devices: [TUN],
      restart: "unless-stopped",
      mustRun: true,
    });
  }
}

/** A machine's ports on the host's loopback. */
export function publishedPorts({
  lab,
  name,
  tailnet,
  published,
}: Pick<LabMachineProps, "lab" | "name" | "tailnet" | "published">): NonNullable<LabMachineProps["published"]> {
  return published ?? (tailnet ? [] : lab.published.filter((port) => port.machine === name));
}

/** Programs bind literal addresses, so a program starts only once the tailnet has assigned its address. */
function programOf({ entrypoint, command, address }: LabMachineProps, waits: boolean): Partial<ContainerConfig> {
  if (!waits || !entrypoint) return { ...(entrypoint ? { entrypoint } : {}), ...(command ? { command } : {}) };
  const wait = `until grep -qwF ${address} /proc/net/fib_trie; do sleep 0.2; done; exec "$0" "$@"`;
  return { entrypoint: ["/bin/sh", "-c", wait, ...entrypoint], ...(command ? { command } : {}) };
}
