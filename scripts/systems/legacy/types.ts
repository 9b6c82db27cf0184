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

/** Returns the error message, with a fix, for a running legacy worker or API whose CONVEX_URL cannot be read. */
export const describeUnreadableConvexUrl = (writer: string): string =>
  `the legacy host does not show CONVEX_URL in the environment of the running ${writer}, so it may write to the wrong Convex. ` +
  `Fix: set legacy.host.ssh.user to the user that it runs as, put the variable in backend/.env, and restart it with the app's script`;

export interface LegacyFileContent {
  readonly text: string;
  /** SHA-256 of the content, in hexadecimal. `replaceFile` checks it, so that a concurrent change is not lost. */
  readonly sha256: string;
}

/** The legacy host. Every method throws when the host cannot be reached. */
export interface LegacyHost {
  inspect(): Promise<HostStatus>;
  /**
   * Checks that the legacy worker and API can be inspected, stopped and started again. Changes nothing.
   * @param also further commands that will be run, and files that will be replaced
   * @returns a message for each problem
   */
  checkReadiness(also: {
    readonly commands?: readonly string[];
    readonly files?: readonly string[];
  }): Promise<readonly string[]>;
  /** Whether an HTTP request from the legacy host to the URL succeeds. */
  reaches(url: string): Promise<boolean>;
  /** Reads a file in the checkout; undefined if it does not exist. */
  readFile(path: string): Promise<LegacyFileContent | undefined>;
  /**
   * Replaces a file atomically, and keeps its mode and owner.
   * @param expected SHA-256 that the file must still have
   * @param backup path to copy the old file to, unless that path exists
   * @throws Error when the file has changed since it was read
   */
  replaceFile(
    path: string,
    text: string,
    options: { readonly expected: string; readonly backup?: string },
  ): Promise<void>;
  /**
   * Returns the values of the requested keys that an env file sets. Values from sourcing the file in a shell override
   * parsed ones, because the app's scripts also source it, which expands $VARIABLE references.
   */
  envValues(path: string, keys: readonly string[]): Promise<Readonly<Record<string, string>>>;
  /**
   * Stops the legacy worker or API after verifying that its PID belongs to it, and waits for it to exit.
   * @throws Error when it keeps running, or the PID is another program's
   */
  stop(writer: DatabaseWriterProcess): Promise<void>;
  /**
   * Starts the given legacy processes unless they are running, the worker before the API. For the worker, first
   * removes the worker guard, so the caller must have made legacy its owner.
   * @throws Error when one fails to start
   */
  start(writers: readonly DatabaseWriterProcess[]): Promise<void>;
}
