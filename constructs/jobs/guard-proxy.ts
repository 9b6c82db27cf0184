/**
 * Puts HAProxy in front of a program that cannot check Host and Origin itself. HAProxy runs inside the program's
 * container, and only its ports are published. See docs/decisions/0003-network.md#the-guard-proxy.
 *
 * Rejected alternatives:
 * - A sidecar that shares the program's network is left in a dead namespace when Nomad recreates the other container.
 * - A route through the gateway would make Convex depend on the app stack.
 * - Prometheus' own options restrict CORS, but not Host.
 * - An ASGI wrapper for the RL service would be a third implementation of the rules, which the lab's double cannot run.
 *
 * A stopping program's callers get 503 between the closing of its port and its exit.
 */
import type { BrowserPolicy } from "../../contracts/hosts";
import { imageReference, type ImageLock } from "../../contracts/images";
import { Duration, port, Size, type Port } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { browserRules } from "../gateway/origins";
import { NODE_TAILNET_ADDRESS } from "../nomad/placement";
import type { TaskSpec } from "../nomad/spec";
import { loadShellScript } from "../shell-script";

/** Address on which a guarded program must listen. HAProxy does not start for a program that listens elsewhere. */
export const LOOPBACK = "127.0.0.1";
export const GUARD_CONFIG_PATH = "local/guard-proxy.cfg";
const START_SCRIPT_PATH = "local/guard-proxy.sh";
const FOLDER = "/alloc/guard-proxy";

export interface GuardProxyProps {
  /** The program's ports on LOOPBACK. The group publishes the `guardedPort` of each. */
  readonly ports: readonly Port[];
  readonly policy: BrowserPolicy;
  /**
   * Also refuses a browser's requests without Origin, such as those for a link or an image, unless they come from a
   * listed origin. For ports that serve no page. @default false
   */
  readonly refusesBrowsers?: true;
}

/** Returns the container port on which HAProxy serves a program's port. */
export function guardedPort(programPort: Port): Port {
  return port(programPort + 10_000);
}

/**
 * Runs a task behind HAProxy. The task must name its `entrypoint` or `command`, because the image's own is replaced. Its
 * group also needs `installGuardProxyTask`.
 */
export function withGuardProxy(props: GuardProxyProps, task: TaskSpec): TaskSpec {
  const script = loadShellScript("constructs/jobs/guard-proxy/start.sh", {
    FOLDER,
    CONFIG_FILE: `/${GUARD_CONFIG_PATH}`,
    HEX_PORTS: props.ports.map((it) => it.toString(16).toUpperCase().padStart(4, "0")),
  });
  return {
    ...task,
    entrypoint: ["/bin/sh", `/${START_SCRIPT_PATH}`, ...(task.entrypoint ?? [])],
    templates: [
      ...(task.templates ?? []),
      { data: guardProxyConfig(props), destination: GUARD_CONFIG_PATH },
      { data: script, destination: START_SCRIPT_PATH },
    ],
  };
}

/**
 * Returns the prestart task that copies HAProxy from the gateway's image for the group's other tasks.
 * @param cpuMhz the guarded task's reservation. A smaller one would delay that task's start on a busy node
 */
export function installGuardProxyTask(env: Environment, lock: ImageLock, cpuMhz: number): TaskSpec {
  return {
    name: "install-proxy",
    hook: "prestart",
    image: imageReference(env.images.haproxy, lock.haproxy),
    entrypoint: ["/bin/sh", "/local/install.sh"],
    templates: [
      { data: loadShellScript("constructs/jobs/guard-proxy/install.sh", { FOLDER }), destination: "local/install.sh" },
    ],
    // Nomad reuses a prestart task's reservation for the main tasks.
    resources: { cpuMhz, memory: Size.mebibytes(64) },
    killSignal: "SIGTERM",
    killTimeout: Duration.seconds(5),
    dnsServer: NODE_TAILNET_ADDRESS,
  };
}

/** Returns HAProxy's configuration. Apart from refusing requests, it leaves every limit to the program. */
export function guardProxyConfig({ ports, policy, refusesBrowsers }: GuardProxyProps): string {
  const proxies = ports.map((it) =>
    [
      `listen port_${it}`,
      `  bind :${guardedPort(it)}`,
      ...browserRules(policy),
      ...(refusesBrowsers ? refuseBrowsersRules(policy) : []),
      `  server program ${LOOPBACK}:${it}`,
    ].join("\n"),
  );
  return `${[COMMON_SECTIONS, ...proxies].join("\n\n")}\n`;
}

const COMMON_SECTIONS = `global
  # HAProxy counts towards the program's memory limit, and would start a thread for each of the node's cores.
  nbthread 1
  maxconn 4096
  # Limits a request's URL and headers. Bodies are streamed.
  tune.bufsize 65536
.if streq("$USER_ID",0)
  chroot "$FOLDER"
  uid 65534
  gid 65534
.endif

defaults
  mode http
  # Never repeat a request, nor send one on an idle connection that the program may be closing.
  retries 0
  option http-server-close
  http-reuse never
  # Let the program see that its caller has left.
  option abortonclose
  # HAProxy's longest timeout, so that imports, training runs and WebSockets last as long as they need.
  timeout client 24d
  timeout server 24d
  timeout connect 1m
  # Free the connections of callers that have lost power.
  option clitcpka
  clitcpka-idle 1m`;

/** Every browser's User-Agent starts with "Mozilla/". A page can change neither it nor Referer without sending Origin. */
function refuseBrowsersRules({ origins, originRefusal }: BrowserPolicy): string[] {
  return [
    `  acl browser req.fhdr(user-agent) -m beg Mozilla/`,
    ...origins.map((origin) => `  acl listed_referer req.fhdr(referer) -i -m beg ${origin}/`),
    `  http-request return status 403 content-type application/json string '${JSON.stringify({ error: originRefusal })}'` +
      ` if browser !listed_origin${origins.length > 0 ? " !listed_referer" : ""}`,
  ];
}
