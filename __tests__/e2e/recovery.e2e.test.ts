/**
 * Tests that the platform recovers unaided from losing any component at the worst moment, and that one deploy recreates
 * a lost machine.
 */
import { Duration } from "../../contracts/units";
import { runFaultRecoveryScenario, isUnalertedOutage } from "../../lab/drills/recovery/cell";
import { openRecoveryLab } from "../../lab/drills/recovery/lab";
import { listQuickRecoveryScenarios } from "../../lab/drills/recovery/matrix";
import { LabDockerClient } from "../../lab/systems/docker";
import { describeUnless } from "../systems/terraform/support/terraform";
import { environment, eventually, gvfxLab, lab, labMissing } from "./support/lab-fixture";

/** Timeout for one cell: the initial health check, the fault, and the wait for recovery. */
const CELL_TAKES = Duration.minutes(13);
/** Faults that once left something down permanently or for minutes. The others would take ten more minutes. */
const NEEDED_A_HAND = ["vault", "engine", "power"];
const cells = listQuickRecoveryScenarios().filter(
  ({ fault }) => process.env.GVFX_E2E === "all" || NEEDED_A_HAND.includes(fault.id),
);
const say = (line: string): void => void process.stderr.write(`  ${line}\n`);

describeUnless(labMissing(), "automatic recovery", () => {
  let opened: Awaited<ReturnType<typeof openRecoveryLab>>;
  beforeAll(async () => {
    await gvfxLab("heal");
    opened = await openRecoveryLab(environment, lab, { signal: new AbortController().signal, say });
  }, 180_000);
  afterAll(async () => {
    await opened?.close();
    await eventually(120, async () => void (await gvfxLab("status")));
  }, 300_000);

  test.each(cells.map((cell) => [`${cell.fault.id} away for ${cell.lasts}, ${cell.moment.id}`, cell] as const))(
    "after an injected fault (%s), the platform is healthy within 120 s and never runs two workers",
    async (_title, cell) => {
      const result = await runFaultRecoveryScenario(cell, opened.scene);
      say(JSON.stringify(result));
      expect(result).toMatchObject({ problems: [], twoWorkersMs: 0 });
      expect(isUnalertedOutage(result)).toBe(false);
      expect(result.healthyAfterSeconds).toBeLessThanOrEqual(120);
    },
    CELL_TAKES.milliseconds,
  );
});

describeUnless(labMissing(), "a witness node that is lost with its data", () => {
  test(
    "is recreated by one deploy, joins the tailnet with a new single-use key, and rejoins the Nomad cluster",
    async () => {
      const engine = new LabDockerClient();
      const usedKeys = async (): Promise<number> => {
        const keys = await engine.text([
          "exec",
          "gvfx-lab-control",
          ..."headscale preauthkeys list -o json".split(" "),
        ]);
        return (JSON.parse(keys) as { reusable?: boolean; used?: boolean }[]).filter(
          ({ reusable, used }) => used && !reusable,
        ).length;
      };
      const before = await usedKeys();
      await engine.text(["rm", "--force", "--volumes", "gvfx-lab-witness"]);
      await engine.text(["volume", "rm", "gvfx-lab-witness-nomad", "gvfx-lab-witness-consul"]);
      await gvfxLab("up");
      expect((await gvfxLab("status")).output).toMatch(/Nomad {4}leader .*witness alive/);
      expect(await usedKeys()).toBe(before + 1);
    },
    Duration.minutes(8).milliseconds,
  );
});
