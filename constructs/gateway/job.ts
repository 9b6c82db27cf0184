/** The gateway job: HAProxy on every app node, which gives the app's services stable names and ports. */
import { imageReference, type ImageLock } from "../../contracts/images";
import { DEFAULT_PORTS, JOBS, serviceName, type GatewayService } from "../../contracts/services";
import { Duration, type Port } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import {
  CHECK_INTERVAL,
  CHECK_TIMEOUT,
  PRIORITY,
  RESTART_FOR_EVER,
  SHUTDOWN_DELAY,
  KEEP_RUNNING_ON_DISCONNECT,
  updatePolicy,
} from "../jobs/policies";
import { TCP_SETTINGS } from "../jobs/tcp-settings";
import { jobIdentity } from "../nomad/identity";
import { NODE_TAILNET_ADDRESS, onAppNodes } from "../nomad/placement";
import { Probe, type JobSpec } from "../nomad/spec";
import { GATEWAY_HEALTH_PATH, haproxyConfig } from "./haproxy";
import { GATEWAY_SCRIPT, switchesTemplate } from "./switches";
import { requestTimeouts } from "../../environments/request-timeouts";

/**
 * Margin between HAProxy's hard stop and the task's kill timeout, so that Nomad never kills HAProxy while it drains.
 */
const KILL_MARGIN = Duration.seconds(10);

export function gatewayJob(env: Environment, lock: ImageLock): JobSpec {
  const { drain } = requestTimeouts(env);
  const ports: readonly (readonly [GatewayService, Port, Port])[] = [
    ["frontend", DEFAULT_PORTS.frontend, env.ports.frontend],
    ["api", DEFAULT_PORTS.api, env.ports.api],
    ["rl-service", DEFAULT_PORTS.rlService, env.ports.rlService],
  ];
  return {
    ...jobIdentity(env, JOBS.gateway),
    priority: PRIORITY.gateway,
    rationale: `kill timeout ${Math.round(drain.seconds / 60)} min: draining lasts as long as the longest call; one node at a time, so one gateway always answers`,
    group: {
      kind: "system",
      name: "gateway",
      constraints: onAppNodes(env),
      ports: ports.map(([label, to, host]) => ({ label, to, static: host })),
      services: ports.map(([label]) => ({
        name: serviceName(label),
        port: label,
        check: Probe.fromHttpGet(GATEWAY_HEALTH_PATH, { interval: CHECK_INTERVAL, timeout: CHECK_TIMEOUT }),
      })),
      nodes: env.nodes.length,
      // Keep the gateway running through a network partition. A stopping gateway holds its ports until its requests
      // finish, so a restart could cause an outage as long as the longest request.
      disconnect: KEEP_RUNNING_ON_DISCONNECT,
      restart: RESTART_FOR_EVER,
      update: updatePolicy(env),
      shutdownDelay: SHUTDOWN_DELAY,
      tasks: [
        {
          name: "haproxy",
          image: imageReference(env.images.haproxy, lock.haproxy),
          entrypoint: ["/bin/bash", "/local/gateway.sh"],
          ports: ports.map(([label]) => label),
          env: { GVFX_DNS: NODE_TAILNET_ADDRESS },
          templates: [
            { data: haproxyConfig(env), destination: "local/haproxy.cfg" },
            { data: GATEWAY_SCRIPT, destination: "local/gateway.sh" },
            // A change to this HAProxy map file needs no restart or signal, because gateway.sh polls the file.
            { data: switchesTemplate(env.nomad.namespace), destination: "local/switches.map", atOnce: true },
          ],
          readsConsul: true,
          resources: env.resources.gateway,
          // On SIGUSR1, HAProxy stops accepting connections and lets in-flight requests finish.
          killSignal: "SIGUSR1",
          killTimeout: drain.plus(KILL_MARGIN),
          dnsServer: NODE_TAILNET_ADDRESS,
          sysctl: TCP_SETTINGS,
        },
      ],
    },
  };
}
