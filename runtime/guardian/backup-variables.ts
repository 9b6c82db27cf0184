/** The reports that the backup's jobs publish in Nomad variables. */
import { describeError } from "../shared/errors";
import type { NomadClient } from "../shared/nomad";
import type { ClockAndLogger } from "./clock-and-logger";

export class BackupStatusCache {
  private readonly items = new Map<string, Record<string, string>>();
  /** Paths of the Nomad variables whose last read failed. Only the first of consecutive failures is logged. */
  private readonly unreadable = new Set<string>();
  private reading: Promise<unknown> | undefined;

  constructor(
    private readonly paths: readonly string[],
    private readonly nomad: Pick<NomadClient, "readVariable">,
    private readonly log: ClockAndLogger["log"],
  ) {}

  /** Returns a variable's items as last read, even while Nomad is down, or undefined if it was never read. */
  get(path: string): Record<string, string> | undefined {
    return this.items.get(path);
  }

  /** Rereads all variables from Nomad. Never throws. Concurrent calls share the requests. */
  async refresh(): Promise<void> {
    const read = (path: string): Promise<unknown> =>
      this.nomad.readVariable(path).then(
        (variable) => {
          this.items.set(path, variable?.Items ?? {});
          this.unreadable.delete(path);
        },
        (error: unknown) => {
          if (!this.unreadable.has(path)) this.log("warning", `${path} cannot be read: ${describeError(error)}`);
          this.unreadable.add(path);
        },
      );
    await (this.reading ??= Promise.all(this.paths.map(read)).finally(() => (this.reading = undefined)));
  }
}
