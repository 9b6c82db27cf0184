/** TCP keepalive, which tells a dead node from a busy process: the kernel answers the probes for a busy one. */

/** A call to a dead node fails within this time. */
export const DEAD_NODE_LIMIT_MS = 30_000;

/** Ends a connection 23 s after its peer's last packet. It survives a network pause of 15 s. */
export const KEEPALIVE = { idleSeconds: 5, intervalSeconds: 2, probes: 9 } as const;

/** Node can set only the idle time. It then sends ten probes, a second apart, so a connection ends after 25 s. */
export const NODE_KEEPALIVE_IDLE_MS = 15_000;
