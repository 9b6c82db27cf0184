/** Finds running workers on all machines that can host one. */
import type { WorkerProcess, WorkerInventory } from "../clients";
import { parseWorkerList, buildListWorkersScript } from "./worker-list";

export interface WorkerMachine {
  /** The machine's name, used in messages. */
  readonly name: string;
  /**
   * Runs a script as root, and returns its output lines.
   * @throws Error if the machine is unreachable
   */
  run(script: string): Promise<readonly string[]>;
}

interface FindWorkersOptions {
  readonly machines: readonly WorkerMachine[];
  /** The exchange's host names or IPv4 addresses. */
  readonly exchange: readonly string[];
}

/**
 * Lists the workers on all machines. A machine that cannot be inspected is reported, and does not prevent inspecting
 * the others.
 */
export async function listWorkerProcessesOnMachines({
  machines,
  exchange,
}: FindWorkersOptions): Promise<WorkerInventory> {
  const script = buildListWorkersScript(exchange);
  const results = await Promise.all(
    machines.map(async ({ name, run }): Promise<readonly WorkerProcess[] | string> => {
      try {
        return parseWorkerList(await run(script), name);
      } catch (error) {
        return `${name} (${error instanceof Error ? error.message : String(error)})`;
      }
    }),
  );
  return {
    seen: results.flatMap((result) => (typeof result === "string" ? [] : result)),
    hidden: results.filter((result) => typeof result === "string"),
  };
}
