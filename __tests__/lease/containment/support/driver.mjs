/**
 * Runs only the containment, controlled through stdin.
 *
 * Usage: <runtime> driver.mjs <containment bundle> container|host -- <command> [args...]
 *
 * Reads one word per line: start, kill, exit, or the name of a signal for the command. Prints one JSON object per line.
 */
import { createInterface } from "node:readline";

const [bundle, kind, , ...command] = process.argv.slice(2);
const { createContainment } = await import(bundle);
const print = (what) => process.stdout.write(`${JSON.stringify(what)}\n`);

const containment = createContainment(kind, { log: (level, event, message) => print({ log: event, level, message }) });
print({ problem: containment.problem() ?? null, pid: process.pid });

for await (const word of createInterface({ input: process.stdin })) {
  if (word === "exit") break;
  if (word === "kill") {
    const began = performance.now();
    await containment.killAll();
    print({ dead: performance.now() - began });
  } else if (word === "start") {
    try {
      // Only the command and its children get the marker variable; the driver does not have it.
      const started = containment.start(command, { ...process.env, GVFX_MARK: process.env.GVFX_MARK_OF_CHILDREN });
      print({ started: true });
      started.exited.then(({ code }) => print({ exited: code, pid: started.pid }));
    } catch (error) {
      print({ refused: error.message });
    }
  } else containment.signal(word);
}
process.exit(0);
