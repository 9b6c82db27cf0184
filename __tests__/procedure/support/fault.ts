/** A double of one gvfx process, which suffers a fault at one of its calls to the outside. */
import { withInterruptSignal } from "../../../scripts/command/interrupt";
import { claimsIn, type MemoryKv } from "./memory-kv";

export const FAULTS = ["Ctrl-C", "error", "kill"] as const;

export class ProcessDouble {
  calls = 0;
  killed = false;
  signal = new AbortController().signal;
  private exit = (): void => undefined;

  constructor(
    private readonly kv: MemoryKv,
    private readonly fault?: { readonly kind: (typeof FAULTS)[number]; readonly call: number },
  ) {}

  /** The real claims. A killed process sends no heartbeat. */
  get claims() {
    return claimsIn({ ...this.kv, read: () => (this.killed ? hang() : this.kv.read()) });
  }

  readonly call = async (): Promise<void> => {
    if (this.killed) return hang();
    if (this.calls++ !== this.fault?.call) return;
    if (this.fault.kind === "error") throw new Error("planted fault");
    if (this.fault.kind === "Ctrl-C") return void process.emit("SIGINT");
    this.killed = true;
    this.exit();
    // No catch or finally block runs.
    return hang();
  };

  /**
   * Injects the fault before or after each of these asynchronous methods.
   * @param methods
   * @default all
   */
  wrap<T extends object>(double: T, methods?: readonly (keyof T)[]): T {
    return new Proxy(double, {
      get: (target, key) => {
        const value = target[key as keyof T];
        if (typeof value !== "function" || methods?.includes(key as keyof T) === false) return value;
        return async (...args: unknown[]) => {
          await this.call();
          const result: unknown = await value.apply(target, args);
          await this.call();
          return result;
        };
      },
    });
  }

  /** Returns when the command has ended or was killed. */
  async run(command: () => Promise<unknown>): Promise<void> {
    const handlers = (["SIGINT", "SIGTERM", "SIGHUP"] as const).map((name) => ({
      name,
      before: process.listeners(name),
    }));
    const killed = new Promise<void>((resolve) => (this.exit = resolve));
    try {
      await withInterruptSignal((signal) => {
        this.signal = signal;
        return Promise.race([killed, command()]);
      });
    } catch (error) {
      if (!this.fault) throw error;
    } finally {
      for (const { name, before } of handlers)
        for (const handler of process.listeners(name)) if (!before.includes(handler)) process.off(name, handler);
      process.exitCode = undefined;
    }
  }
}

const hang = (): Promise<never> => new Promise(() => undefined);
