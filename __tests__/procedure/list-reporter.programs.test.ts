/** The live list, in a process of its own: listr2 takes over the output. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { buildSync } from "esbuild";

const PROGRAM = `
import { setImmediate as nextTurn } from "node:timers/promises";
import { createLiveStepListReporter } from "../../lab/commands/list-reporter";
import { runProcedure } from "./runner";
const turns = async () => { for (let n = 0; n < 20; n++) await nextTurn(); };
const synth = { title: "synth", run: turns };
const broken = { title: "broken", run: () => turns().then(() => Promise.reject(new Error("planted"))) };
const slow = { title: "slow", run: ({ report }) => turns().then(turns).then(() => (report("working"), "finished")) };
const steps = [synth, synth, { parallel: [[broken, synth], [slow]] }, synth];
createLiveStepListReporter(steps)
  .then((reporter) => runProcedure({ steps }, { reporter }))
  .catch((error) => console.log("error: " + error.message));
`;

test("in the live task list, a parallel branch of steps still reports progress and finishes after another branch has failed", () => {
  const stdin = { contents: PROGRAM, resolveDir: join(__dirname, "../../scripts/procedure") };
  const [{ text }] = buildSync({ stdin, bundle: true, platform: "node", write: false }).outputFiles;
  const output = execFileSync(process.execPath, { input: text, env: { LISTR_FORCE_TTY: "1" }, encoding: "utf8" });
  expect(output).toMatch(/slow: finished.*error: planted\n$/s);
});
