/** Makes a task's connections to a dead node fail within 30 s. See docs/decisions/0003-network.md#dead-nodes. */
import { KEEPALIVE, NODE_KEEPALIVE_IDLE_MS } from "../../contracts/keepalive";
import type { TaskSpec } from "../nomad/spec";

/** Kernel settings of a task's network namespace. The keepalive values apply to sockets that enable keepalive. */
export const TCP_SETTINGS = {
  "net.ipv4.tcp_keepalive_time": String(KEEPALIVE.idleSeconds),
  "net.ipv4.tcp_keepalive_intvl": String(KEEPALIVE.intervalSeconds),
  "net.ipv4.tcp_keepalive_probes": String(KEEPALIVE.probes),
  // Limit retransmissions, because no keepalive is sent while data is unacknowledged. Six take about 25 s, and Linux's
  // default takes 15 minutes. TCP_USER_TIMEOUT is not used: it would also disconnect a busy peer whose receive window
  // is full.
  "net.ipv4.tcp_retries2": "6",
};

const NODE_PRELOAD_PATH = "local/keepalive.cjs";
/**
 * Node.js preload script that caps the TCP keepalive idle time. Node.js's fetch overrides the kernel's value with 60 s,
 * and has no setting for it.
 */
export const NODE_KEEPALIVE_PRELOAD = `const { prototype } = require("node:net").Socket;
const { setKeepAlive } = prototype;
prototype.setKeepAlive = function (enable, idleMs, ...rest) {
  return setKeepAlive.call(this, enable, idleMs > ${NODE_KEEPALIVE_IDLE_MS} ? ${NODE_KEEPALIVE_IDLE_MS} : idleMs, ...rest);
};
`;

/** Adds TCP_SETTINGS and the keepalive preload script to a task that runs Node.js. */
export function withNodeKeepalive(task: TaskSpec): TaskSpec {
  return {
    ...task,
    env: { ...task.env, NODE_OPTIONS: `--require=/${NODE_PRELOAD_PATH}` },
    templates: [...(task.templates ?? []), { data: NODE_KEEPALIVE_PRELOAD, destination: NODE_PRELOAD_PATH }],
    sysctl: TCP_SETTINGS,
  };
}
