/** Injects faults into imports (DOUBLE_IMPORT_FAULTS), to test that clients recover from an interruption. */
import type { DocumentStore } from "../store/store";

export interface ImportFaults {
  /** Number of the upload part that is rejected with 503, once. */
  readonly "upload-part"?: number;
  /** Number of written documents after which an import fails, once. */
  readonly "fail-after"?: number;
  /** Number of written documents after which the process exits with 1, once, to simulate a crash. */
  readonly "exit-after"?: number;
  /** Delay after every batch of documents, in milliseconds. */
  readonly "pause-ms"?: number;
}

const FAULT_NAMES: readonly (keyof ImportFaults)[] = ["upload-part", "fail-after", "exit-after", "pause-ms"];

/**
 * Parses a fault list such as `fail-after=5000,pause-ms=20`, which may be empty.
 * @throws Error if an entry is invalid
 */
export function parseImportFaults(text: string): ImportFaults {
  const faults: Partial<Record<keyof ImportFaults, number>> = {};
  for (const part of text.split(",").filter(Boolean)) {
    const [name, value] = part.split("=");
    const known = FAULT_NAMES.find((candidate) => candidate === name?.trim());
    if (!known || !/^[1-9]\d*$/.test(value ?? ""))
      throw new Error(
        `DOUBLE_IMPORT_FAULTS has ${JSON.stringify(part)}: it must be a list of ${FAULT_NAMES.map((each) => `${each}=<whole number from 1>`).join(", ")}`,
      );
    faults[known] = Number(value);
  }
  return faults;
}

export class ImportFaultInjector {
  constructor(
    private readonly faults: ImportFaults,
    private readonly store: Pick<DocumentStore, "fact" | "setFact">,
    private readonly exit: (why: string) => void,
  ) {}

  /**
   * Returns true only the first time that a fault is triggered, even across restarts. A different value counts as a new
   * fault.
   */
  private async triggerOnce(name: keyof ImportFaults): Promise<boolean> {
    const fact = `fault:${name}=${this.faults[name]}`;
    if ((await this.store.fact(fact)) !== undefined) return false;
    await this.store.setFact(fact, new Date().toISOString());
    return true;
  }

  /** Returns whether the upload part with this number should be rejected. */
  async shouldRejectPart(number: number): Promise<boolean> {
    return number === this.faults["upload-part"] && this.triggerOnce("upload-part");
  }

  /**
   * Applies the faults that are due after a batch.
   * @param total number of documents that the import has written so far
   */
  async afterBatch(total: number): Promise<void> {
    const { "fail-after": fail, "exit-after": exit, "pause-ms": pause } = this.faults;
    if (pause !== undefined) await new Promise((resolve) => setTimeout(resolve, pause));
    if (exit !== undefined && total >= exit && (await this.triggerOnce("exit-after")))
      this.exit(`DOUBLE_IMPORT_FAULTS: exit after ${total} documents`);
    if (fail !== undefined && total >= fail && (await this.triggerOnce("fail-after")))
      throw new Error(`interrupted by DOUBLE_IMPORT_FAULTS after ${total} documents`);
  }
}
