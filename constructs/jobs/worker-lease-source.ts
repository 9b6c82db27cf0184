import { programText } from "./program";

/** Source text of the worker lease program, bundled into one file. */
export const WORKER_LEASE_SOURCE: string = programText("worker-lease.mjs");
