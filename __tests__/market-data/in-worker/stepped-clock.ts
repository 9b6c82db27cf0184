/** A clock that jumps to the next timer whenever no query to Postgres is in flight. */
import { openSync, readFileSync, writeSync } from "node:fs";
import { install, type Clock } from "@sinonjs/fake-timers";

interface PluginBuilder {
  onLoad(options: { filter: RegExp }, load: (file: { path: string }) => { contents: string; loader: "js" }): void;
}
declare const Bun: { plugin(plugin: { name: string; setup(builder: PluginBuilder): void }): void };

/** A query of the postgres package. It is sent when `handle` is first called. */
type Query = Promise<unknown> & { executed: boolean; handle(): Promise<void> };

const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

export class SteppedClock {
  private readonly clock: Clock;
  private queries = 0;
  private onIdle: (() => void) | undefined;

  /** Replaces Date and the global timers. The Postgres driver keeps the real timers, as it talks to a real server. */
  constructor(now: number) {
    Object.assign(globalThis, { realTimers: { setTimeout, clearTimeout } });
    Bun.plugin({
      name: "real-timers-for-postgres",
      setup: (builder) =>
        builder.onLoad({ filter: /\/postgres\/src\/connection\.js$/ }, ({ path }) => ({
          contents: `const { setTimeout, clearTimeout } = globalThis.realTimers;${readFileSync(path, "utf8")}`,
          loader: "js",
        })),
    });
    this.clock = install({ now, toFake: ["Date", "setTimeout", "clearTimeout", "setInterval", "clearInterval"] });
  }

  /** Holds the clock during each query of this class, and first writes the time to `clockFile`. */
  waitFor({ prototype }: { prototype: Query }, clockFile: string): void {
    const file = openSync(clockFile, "r+");
    const { handle } = prototype;
    const count = (change: number): number => {
      this.queries += change;
      if (this.queries === 0) this.onIdle?.();
      return this.queries;
    };
    const finish = (): number => count(-1);
    prototype.handle = function (this: Query): Promise<void> {
      if (!this.executed) {
        if (count(1) === 1) writeSync(file, String(Date.now()), 0);
        void Promise.prototype.then.call(this, finish, finish);
      }
      return handle.call(this);
    };
  }

  async run(): Promise<never> {
    for (;;) {
      await nextTurn();
      if (this.queries > 0) await new Promise<void>((resolve) => (this.onIdle = resolve));
      else this.clock.next();
    }
  }
}
