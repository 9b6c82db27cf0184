/** The legacy host and its processes. */

/** The legacy processes that write. */
export const WRITERS = ["worker", "api"] as const;
export type Writer = (typeof WRITERS)[number];
/** A part of each process's command line. */
export const PROGRAMS: Readonly<Record<Writer, string>> = { worker: "jobs/worker.ts", api: "api/server.ts" };

/** A process of the legacy host. */
export interface HostProcess {
  readonly pid: number;
  /** Its command line. */
  readonly args: string;
  /** Its working directory cannot be seen, so it may belong to another checkout. */
  readonly directoryUnknown?: boolean;
}

export interface WriterStatus {
  /** The pid file's process, when it is alive. */
  readonly running: HostProcess | undefined;
  /** Whether its command line is the writer's, and not that of another program that has the pid since. */
  readonly ours: boolean;
  /** CONVEX_URL in its environment; undefined where the host does not show it, or it has none. */
  readonly convexUrl: string | undefined;
  /** Its TIMESCALE_URL (a secret) and TIMESCALE_ switches, likewise; those that are empty or not there left out. */
  readonly variables: Readonly<Record<string, string>>;
  /** Others that run the same program of the same checkout, which no pid file names. */
  readonly strangers: readonly HostProcess[];
}

export interface HostStatus {
  readonly writers: Readonly<Record<Writer, WriterStatus>>;
  /** Bytes that are free where the checkout is. */
  readonly freeBytes: number;
}

/** Why nobody can tell which Convex a running writer uses, and the fix. */
export const describeUnknownConvex = (writer: string): string =>
  `the legacy host does not show CONVEX_URL in the environment of the running ${writer}, so it may write to the wrong Convex. ` +
  `Fix: set legacy.host.ssh.user to the user that it runs as, put the variable in backend/.env, and restart it with the app's script`;

export interface HostFile {
  readonly text: string;
  /** Hexadecimal. A write checks it, so no other change is lost. */
  readonly sha256: string;
}

/** The legacy host. Every method throws when the host cannot be reached. */
export interface LegacyHost {
  inspect(): Promise<HostStatus>;
  /**
   * Checks that the writers can be inspected, stopped and started again. Changes nothing.
   * @param also further commands that will be run, and files that will be replaced @returns a sentence for each problem
   */
  checkReadiness(also: {
    readonly commands?: readonly string[];
    readonly files?: readonly string[];
  }): Promise<readonly string[]>;
  /** Whether an HTTP address answers the host itself. */
  reaches(url: string): Promise<boolean>;
  /** A file of the checkout; undefined when there is none. */
  readFile(path: string): Promise<HostFile | undefined>;
  /**
   * Replaces a file atomically, and keeps its mode and owner.
   * @param expected SHA-256 that the file must still have. @param backup path that keeps the old text, unless it exists
   * @throws Error when it was changed meanwhile
   */
  replaceFile(
    path: string,
    text: string,
    options: { readonly expected: string; readonly backup?: string },
  ): Promise<void>;
  /** Values that a shell reads from an env file: only of keys that are requested and set. */
  envValues(path: string, keys: readonly string[]): Promise<Readonly<Record<string, string>>>;
  /** Verifies a writer's identity, stops it and waits for its exit. @throws Error when it keeps running, or the pid is another program's */
  stop(writer: Writer): Promise<void>;
  /** Starts the writers that do not run, the worker first. @throws Error when one is not there afterwards */
  start(writers: readonly Writer[]): Promise<void>;
}
