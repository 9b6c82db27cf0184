/**
 * A program with nothing but the containment in it, driven over its input:
 *
 *   <runtime> driver.mjs <containment bundle> container|host -- <command> [args...]
 *
 * Reads one word a line: start, kill, exit, or a signal for the command. Says one JSON object a line.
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
      // The mark is in the environment of the command and its children, and not in ours.
      const started = containment.start(command, { ...process.env, GVFX_MARK: process.env.GVFX_MARK_OF_CHILDREN });
      print({ started: true });
      started.exited.then(({ code }) => print({ exited: code, pid: started.pid }));
    } catch (error) {
      print({ refused: error.message });
    }
  } else containment.signal(word);
}
process.exit(0);
