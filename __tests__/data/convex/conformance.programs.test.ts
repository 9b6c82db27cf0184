/** Runs the conformance suite for a real Convex against the lab's double. Any difference is a bug in the double. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runConformanceChecks, type ConformanceResult } from "../../../lab/conformance/run";
import { ConvexTransferClient } from "../../../migration/systems/convex-transfer";
import { problem } from "../../command/support/problem";
import { DoubleProcess, HAS_BUN } from "./support/double-process";

jest.setTimeout(300_000);

(HAS_BUN ? describe : describe.skip)("the double of Convex (skipped without bun: set GVFX_BUN)", () => {
  const double = new DoubleProcess("made-for-it", { DOUBLE_NEEDS_DEPLOY: "true" });
  const folder = mkdtempSync(join(tmpdir(), "gvfx-conformance-"));
  beforeAll(() => double.start());
  afterAll(async () => {
    await double.close();
    rmSync(folder, { recursive: true, force: true });
  });
  const run = async (access = double.access("nomad")) => {
    const all: ConformanceResult[] = [];
    const options = { folder, functions: "lab/convex-app", secret: double.secret, variables: process.env };
    for await (const one of runConformanceChecks(access, options)) all.push(one);
    return all;
  };

  test("the fake Convex server passes every check of the conformance suite written for a real Convex backend", async () => {
    const all = await run();
    expect(all.filter(({ differs }) => differs !== undefined)).toEqual([]);
    expect(all).toHaveLength(26);
  });

  test("the conformance check refuses a Convex that has data, and leaves it unchanged", async () => {
    const before = await new ConvexTransferClient(double.access("nomad")).counts();
    await expect(run()).rejects.toThrow(problem("has-data"));
    expect(await new ConvexTransferClient(double.access("nomad")).counts()).toEqual(before);
  });
});
