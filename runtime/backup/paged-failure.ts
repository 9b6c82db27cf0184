/** Remembers on the backup volume that a failure has paged, so that deciding to page needs no request to Nomad. */
import { readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export const PAGED_FILE_PREFIX = "paged-";

export class PagedFailure {
  private readonly file: string;
  /** The kind of failure that has paged, if any. */
  private kind: string | undefined;

  /** @param maxGapMs time after its last occurrence at which a failure counts as new: the runs may have moved away */
  constructor(volume: string, subject: "backup" | `rehearsal-${string}`, maxGapMs: number) {
    this.file = join(volume, PAGED_FILE_PREFIX + subject);
    ignoreDiskError(() => {
      if (Math.abs(Date.now() - statSync(this.file).mtimeMs) < maxGapMs) this.kind = readFileSync(this.file, "utf8");
    });
  }

  /** Calls `send` unless this kind of failure has paged already. Returns false if the alert was not delivered. */
  async page(kind: string, send: () => Promise<boolean>): Promise<boolean> {
    if (this.kind !== kind && !(await send())) return false;
    this.kind = kind;
    ignoreDiskError(() => writeFileSync(this.file, kind));
    return true;
  }

  /** Forgets the failure, and returns whether there was one. */
  clear(): boolean {
    ignoreDiskError(() => rmSync(this.file, { force: true }));
    return this.kind !== undefined;
  }
}

function ignoreDiskError(action: () => void): void {
  try {
    action();
  } catch {
    // With a broken volume, every failure pages.
  }
}
