/** TCP keepalive settings. They distinguish a dead node from a busy process, whose kernel still answers the probes. */

/** A call to a dead node fails within this time. */
export const DEAD_NODE_DETECTION_TIMEOUT_MS = 30_000;

/** Kernel keepalive settings that end a connection 23 s after the peer's last packet, and tolerate a 15 s outage. */
export const KEEPALIVE = { idleSeconds: 5, intervalSeconds: 2, probes: 9 } as const;

/**
 * Keepalive idle time for Node.js, which can set no other value. Node.js then sends ten probes, a second apart, so a
 * dead connection ends after 25 s.
 */
export const NODE_KEEPALIVE_IDLE_MS = 15_000;
