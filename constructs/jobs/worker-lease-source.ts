import { programText } from "./program";

/** The worker lease's program, one file. */
export const WORKER_LEASE_SOURCE: string = programText("worker-lease.mjs");
