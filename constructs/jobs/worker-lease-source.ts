import { programText } from "./program";

/**
 * Source text of the worker lease program, bundled into one file.
 * @deprecated Kept only because it was released.
 */
export const WORKER_LEASE_SOURCE: string = programText("worker-lease.mjs");
