/** Finds out how the Convex backend on the legacy host stores its data, from its process or container. */
import { loadShellScript } from "../../constructs/shell-script";
import { PROCESS_INSPECTION_SHELL_FUNCTIONS } from "../../scripts/systems/legacy/processes";
import { IMPORT_LOGIN_SHELL_PATH_SCRIPT, markReadOnly, type ScriptRunner } from "../../scripts/systems/legacy/shell";

/** Convex's environment variable for the number of rows that an export reads at a time. */
export const EXPORT_PAGE_SIZE_VARIABLE = "EXPORT_WORKER_PAGE_SIZE";
const DEFAULT_EXPORT_PAGE_SIZE = 1_000;

export interface SqliteConvexBackend {
  readonly store: "sqlite";
  /** Rows that an export reads at a time. */
  readonly exportPageSize: number;
  /** Memory still available to the Convex backend, including swap; undefined if the host does not report it. */
  readonly availableBytes: number | undefined;
  /** Memory that the backend holds now, including swap. Reported by Linux only. */
  readonly heldBytes?: number;
  /** Set if Convex runs with a single glibc malloc arena, which lets its threads reuse each other's freed memory. */
  readonly singleArena?: true;
  /**
   * Whether Convex runs as a native process or in a container; set only if the host is a Mac, where a container is
   * limited to the memory of Docker's virtual machine.
   */
  readonly mac?: "process" | "container";
}

/**
 * The database of legacy's Convex. `server` is Postgres or MySQL; `unknown` means that the SSH user sees no Convex
 * process or container.
 */
export type LegacyConvexBackend = SqliteConvexBackend | { readonly store: "server" | "unknown" };

/**
 * Inspects the Convex backend that listens on the port of `url`.
 * @param run runs a script as the login user of the legacy host
 */
export async function inspectLegacyConvexBackend(run: ScriptRunner, url: string): Promise<LegacyConvexBackend> {
  const script = loadShellScript("migration/systems/legacy-convex-backend.sh", {
    PORT: new URL(url).port || "80",
    PAGE_SIZE_VARIABLE: EXPORT_PAGE_SIZE_VARIABLE,
  });
  const lines = await markReadOnly(run)(
    [IMPORT_LOGIN_SHELL_PATH_SCRIPT, PROCESS_INSPECTION_SHELL_FUNCTIONS, script].join("\n"),
  );
  const field = (name: string): string | undefined =>
    lines.find((line) => line.startsWith(`${name} `))?.slice(name.length + 1);
  const store = field("store");
  if (store !== "sqlite") return { store: store === "server" ? "server" : "unknown" };
  const availableKib = field("available");
  const heldKib = field("held");
  const mac = field("mac");
  return {
    store,
    ...((mac === "process" || mac === "container") && { mac }),
    ...(heldKib !== undefined && { heldBytes: Number(heldKib) * 1_024 }),
    ...(mac !== "process" && field("arenas") === "1" && { singleArena: true }),
    // Like Convex, use the default export page size if the configured one is not a number.
    exportPageSize: Number(field("page-size")?.match(/^[1-9]\d*$/)?.[0] ?? DEFAULT_EXPORT_PAGE_SIZE),
    availableBytes: availableKib === undefined ? undefined : Number(availableKib) * 1_024,
  };
}
