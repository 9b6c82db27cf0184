/**
 * Shortens TCP keepalive on the app's connections to the gateway, Convex and Postgres. Bun's fetch and the Postgres
 * client override the kernel's idle time with 60 s. Fetch exposes neither a setting nor its socket, so this calls libc.
 * Bun's WebSocket has no keepalive at all, so this can also turn it on.
 */
import { readdirSync } from "node:fs";
import { createRequire } from "node:module";
import { KEEPALIVE } from "../../contracts/keepalive";
import { describeError } from "../shared/errors";

interface Libc {
  getpeername(descriptor: number, address: Buffer, length: Uint32Array): number;
  getsockopt(descriptor: number, level: number, option: number, value: Int32Array, length: Uint32Array): number;
  setsockopt(descriptor: number, level: number, option: number, value: Int32Array, length: number): number;
}

const [IPPROTO_TCP, TCP_KEEPIDLE, TCP_KEEPINTVL, TCP_KEEPCNT] = [6, 4, 5, 6];
const [SOL_SOCKET, SO_KEEPALIVE] = [1, 9];
const OPTIONS = [
  [TCP_KEEPINTVL, KEEPALIVE.intervalSeconds],
  [TCP_KEEPCNT, KEEPALIVE.probes],
  [TCP_KEEPIDLE, KEEPALIVE.idleSeconds],
];
/** Connections to this port (the exchange's) keep their default TCP keepalive, so that no order is cut short. */
const HTTPS_PORT = 443;
/** Interval between scans for new sockets. It is below the keepalive idle time, so that no first probe is late. */
const SWEEP_INTERVAL_MS = (KEEPALIVE.idleSeconds * 1_000) / 2;

/**
 * Periodically shortens the TCP keepalive timers of this process's sockets.
 * @param turnsOn whether to also turn keepalive on for each. A process that only listens to an exchange's stream
 * would never notice that an exit node or a router has dropped that connection, and never reconnect
 */
export function startTcpKeepaliveTuning(turnsOn: boolean): void {
  let libc: Libc | undefined;
  const timer = setInterval(() => {
    try {
      libc ??= loadLibc();
    } catch (error) {
      clearInterval(timer);
      return console.warn(`gvfx: a call to a dead node takes 70 s to fail, without libc: ${describeError(error)}`);
    }
    for (const descriptor of listDescriptors()) shortenKeepalive(libc, descriptor, turnsOn);
  }, SWEEP_INTERVAL_MS).unref();
}

function loadLibc(): Libc {
  return createRequire(process.execPath)("bun:ffi").dlopen("libc.so.6", {
    getpeername: { args: ["i32", "ptr", "ptr"], returns: "i32" },
    getsockopt: { args: ["i32", "i32", "i32", "ptr", "ptr"], returns: "i32" },
    setsockopt: { args: ["i32", "i32", "i32", "ptr", "u32"], returns: "i32" },
  }).symbols;
}

/** Returns the open file descriptors, or an empty list if they cannot be read, as when the process has run out. */
function listDescriptors(): number[] {
  try {
    return readdirSync("/proc/self/fd").map(Number);
  } catch {
    return [];
  }
}

/** Shortens a socket's TCP keepalive timers. Does nothing if the descriptor is not a connected TCP socket. */
function shortenKeepalive(libc: Libc, descriptor: number, turnsOn: boolean): void {
  const peer = Buffer.alloc(128);
  if (libc.getpeername(descriptor, peer, Uint32Array.of(peer.length)) !== 0) return;
  // This does nothing if keepalive is on. The timers default to the task's kernel settings, which equal OPTIONS.
  if (turnsOn) libc.setsockopt(descriptor, SOL_SOCKET, SO_KEEPALIVE, Int32Array.of(1), 4);
  // Read the peer's port, which is at byte 2 of both sockaddr_in and sockaddr_in6.
  if (peer.readUInt16BE(2) === HTTPS_PORT) return;
  for (const [option, value] of OPTIONS) {
    const current = Int32Array.of(0);
    libc.getsockopt(descriptor, IPPROTO_TCP, option, current, Uint32Array.of(4));
    // Skip options that are already set: setting TCP_KEEPIDLE again would send, and so use up, a keepalive probe.
    if (current[0] !== value) libc.setsockopt(descriptor, IPPROTO_TCP, option, Int32Array.of(value), 4);
  }
}
