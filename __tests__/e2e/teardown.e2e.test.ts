/** Runs last on the shared lab: destroys the four stacks in reverse order, and checks that nothing is left. */
import { existsSync } from "node:fs";
import { run } from "../../scripts/systems/run";
import { describeUnless } from "../systems/terraform/support/terraform";
import { gvfxLab, lab, labMissing } from "./support/lab-fixture";

describeUnless(process.env.GVFX_E2E_KEEP ? "GVFX_E2E_KEEP is set" : labMissing(), "lab teardown", () => {
  test("every stack is destroyed in the reverse order, and no container, volume, network or state is left", async () => {
    const { output } = await gvfxLab("down", "--stacks");
    process.stderr.write(`${output}\n`);
    expect([...output.matchAll(/\] (\S+): destroy \(/g)].map(([, stack]) => stack)).toEqual([
      "cutover",
      "app",
      "data-plane",
      "foundation",
      "lab",
    ]);
    for (const list of [
      ["ps", "--all"],
      ["volume", "ls"],
      ["network", "ls"],
    ])
      expect((await run("docker", [...list, "--quiet", "--filter", `name=^${lab.network.name}`])).output).toBe("");
    expect(existsSync(".gvfx/state/lab")).toBe(false);
  }, 300_000);
});
