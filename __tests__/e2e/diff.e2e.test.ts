/**
 * `gvfx diff` with the real Terraform and providers against the lab: no changes after a deploy, the description of a
 * real change, and its run time.
 */
import { join } from "node:path";
import { run } from "../../scripts/systems/run";
import { LAB_SYNTH_OUTPUT_FOLDER, synthesizeLab } from "../../lab/commands/terraform";
import { readLabProviderCredentials } from "../../lab/systems/variables";
import { STACK_IDS } from "../../contracts/stacks";
import { describeUnless } from "../systems/terraform/support/terraform";
import { environment, GVFX_LAB, LAB, labMissing } from "./support/lab-fixture";

/** The environment after a node loss, which is a realistic change to the data plane. */
const MOVED = "lab-without-server-1";
/**
 * Maximum run time of `gvfx diff` relative to a bare plan. Starting gvfx takes about as long as planning a small stack.
 */
const RATIO_BOUND = 2.2;
/**
 * On two cores shared with the lab, a 0.7 s plan varies by half its time, and only upward, so the shortest of several
 * runs counts (as in Python's timeit). More pairs are run until the shortest times are within the bound.
 */
const PAIRS_OF_RUNS = { least: 5, most: 30 } as const;

const gvfxDiff = (args: readonly string[], accept: readonly number[], name = LAB) =>
  run(process.execPath, ["scripts/gvfx.mjs", "diff", ...args], { env: { ...GVFX_LAB, GVFX_ENV: name }, accept });
const barePlan = () =>
  run("terraform", ["plan", "-detailed-exitcode", "-input=false", "-no-color", "-lock=false"], {
    cwd: join(LAB_SYNTH_OUTPUT_FOLDER, "stacks", "app"),
    env: { CHECKPOINT_DISABLE: "1", ...readLabProviderCredentials(environment, "app") },
    accept: [0],
  });

async function seconds(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work();
  return (performance.now() - began) / 1_000;
}

describeUnless(labMissing(), "the diff of a deployed lab", () => {
  afterAll(() => synthesizeLab(), 60_000);

  test("no stack has changes after a deploy", async () => {
    const { output } = await gvfxDiff([], [0, 1, 2]);
    for (const stack of STACK_IDS) expect(output).toContain(`${stack}: no change`);
  }, 180_000);

  test("moving the data plane to another node is reported as a destructive change, with exit status 2", async () => {
    const { status, output } = await gvfxDiff(["data-plane"], [0, 1, 2], MOVED);
    expect(output).toMatch(/^WARNING: \d+ destructive change/);
    expect(output).toMatch(/!! data-plane: job gvfx-postgres would be changed: it would start without its data/);
    expect(output).toMatch(/gvfx-postgres.*\n.*node\.unique\.name.*server-2.*server-1/);
    expect(status).toBe(2);
  }, 120_000);

  test("gvfx diff takes at most 2.2 times as long as a bare terraform plan of the same stack", async () => {
    await synthesizeLab();
    await barePlan();
    const shortest = { bare: Infinity, diff: Infinity };
    let pairs = 0;
    while (pairs < PAIRS_OF_RUNS.least || (shortest.diff / shortest.bare > RATIO_BOUND && pairs < PAIRS_OF_RUNS.most)) {
      shortest.bare = Math.min(shortest.bare, await seconds(barePlan));
      shortest.diff = Math.min(shortest.diff, await seconds(() => gvfxDiff(["app"], [0])));
      pairs++;
    }
    const ratio = shortest.diff / shortest.bare;
    process.stderr.write(
      `gvfx diff app: ${ratio.toFixed(2)} times a bare plan (shortest of ${pairs}: ${shortest.diff.toFixed(1)} s and ${shortest.bare.toFixed(1)} s)\n`,
    );
    expect(ratio).toBeLessThanOrEqual(RATIO_BOUND);
  }, 300_000);
});
