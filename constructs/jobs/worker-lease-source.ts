import { readRuntimeProgram } from "./program";

/**
 * Source text of the wrapper that holds the worker's Consul lock (lease), bundled into one file.
 * @deprecated Kept only for backward compatibility.
 */
export const WORKER_LEASE_SOURCE: string = readRuntimeProgram("worker-lease.mjs");
