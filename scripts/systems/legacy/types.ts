/** The legacy host and its processes. */

/** The legacy processes that write to the app's databases. */
export const DATABASE_WRITER_PROCESSES = ["worker", "api"] as const;
export type DatabaseWriterProcess = (typeof DATABASE_WRITER_PROCESSES)[number];
/** Substring that identifies the worker and the API in a process's command line. */
export const DATABASE_WRITER_ENTRY_FILES: Readonly<Record<DatabaseWriterProcess, string>> = {
  worker: "jobs/worker.ts",
  api: "api/server.ts",
};

/** A process of the legacy host. */
export interface HostProcess {
  readonly pid: number;
  /** The process's command line. */
  readonly args: string;
  /** True if the process's working directory is unreadable, so it may belong to another checkout. */
  readonly directoryUnknown?: boolean;
}

export interface DatabaseWriterStatus {
  /** The process named in the PID file, if it is running. */
  readonly running: HostProcess | undefined;
  /** Whether the running process is the expected worker or API, rather than another program that reused its PID. */
  readonly ours: boolean;
  /** CONVEX_URL in the process's environment; undefined if it is unset or unreadable. */
  readonly convexUrl: string | undefined;
  /**
   * TIMESCALE_URL (a secret) and the TIMESCALE_* feature flags in the process's environment. Empty, unset and
   * unreadable ones are omitted.
   */
  readonly variables: Readonly<Record<string, string>>;
  /** Other processes that run the same program from the same checkout, but are in no PID file. */
  readonly foreign: readonly HostProcess[];
}

export interface HostStatus {
  readonly writers: Readonly<Record<DatabaseWriterProcess, DatabaseWriterStatus>>;
  /** Free space on the checkout's file system. */
  readonly freeBytes: number;
}

/** Reads the legacy host. Every method throws when the host cannot be reached. */
export interface LegacyHostReader {
  inspect(): Promise<HostStatus>;
  /**
   * Returns the values of the requested keys that an env file sets. Values from sourcing the file in a shell override
   * parsed ones, because the app's scripts also source it, which expands $VARIABLE references.
   */
  envValues(path: string, keys: readonly string[]): Promise<Readonly<Record<string, string>>>;
}
