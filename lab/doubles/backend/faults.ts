/** Faults that can be injected into the backend image, to test deploys of bad versions. */

const BACKEND_FAULTS = ["none", "crash", "unhealthy", "half"] as const;
/**
 * An injected fault:
 * - `none`: no fault;
 * - `crash`: the process exits with 1 a second after it starts;
 * - `unhealthy`: the health check always returns 503;
 * - `half`: healthy for 20 s, then every second request returns 500, including the health check.
 */
export type BackendFault = (typeof BACKEND_FAULTS)[number];

export const CRASH_FAULT_DELAY_MS = 1_000;
/**
 * Delay before the `half` fault starts failing every second request. It exceeds the 10 s for which a new allocation
 * must stay healthy during a deploy, so the faulty version passes that check.
 */
const INTERMITTENT_FAULT_DELAY_MS = 20_000;

export function isBackendFault(text: string | undefined): text is BackendFault {
  return (BACKEND_FAULTS as readonly (string | undefined)[]).includes(text);
}

/** Decides which requests fail because of the injected fault. */
export class FaultInjector {
  private requestsSinceFaultBegan = 0;
  constructor(
    private readonly fault: BackendFault,
    private readonly healthPath: string,
  ) {}

  /** Returns the injected error status for a request, or undefined if it should be handled normally. */
  injectedStatus(path: string, uptimeMs: number): 500 | 503 | undefined {
    if (this.fault === "unhealthy" && path === this.healthPath) return 503;
    if (this.fault === "half" && uptimeMs >= INTERMITTENT_FAULT_DELAY_MS)
      return this.requestsSinceFaultBegan++ % 2 === 0 ? 500 : undefined;
    return undefined;
  }
}
