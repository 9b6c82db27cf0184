/** The inference drill's timing, its claim, and its instructions outside a lab, on a double of two nodes. */
import { acceptanceDrillCommands } from "../../../../scripts/drill/acceptance/command";
import { runInferenceDrill, type InferenceDrillOptions } from "../../../../scripts/drill/acceptance/inference";
import { Unreachable } from "../../../../scripts/systems/http";
import { environment } from "../../../jobs/support/example-environment";
import { saidBy } from "../support/outcome-matchers";
import { ClusterDouble } from "./support/cluster-double";

const [CUT, POWER_ON] = ["Cut the power of server-2 now, without a shutdown.", "Power server-2 on again."];
let cluster: ClusterDouble;
let progress: { at: number; line: string }[];
beforeEach(() => {
  cluster = new ClusterDouble();
  progress = [];
});

/** Runs the drill, and returns the verdict and detail of each check that did not pass. */
async function findProblems(options?: InferenceDrillOptions, signal = new AbortController().signal) {
  const say = (line: string) => void progress.push({ at: cluster.time, line });
  const { checks } = await runInferenceDrill(cluster, say, signal, options);
  const problems = checks.filter(({ outcome }) => outcome.verdict !== "pass");
  return Object.fromEntries(problems.map(({ id, outcome }) => [id, `${outcome.verdict}: ${outcome.detail}`]));
}

/** Simulates an operator who follows each instruction after a delay. */
function operate(afterMs: number): (line: string) => void {
  const { kill, heal } = cluster;
  cluster.kill = cluster.heal = () => Promise.reject(new Error("there is no lab"));
  return (line) => {
    const act = { [CUT]: kill, [POWER_ON]: heal }[line];
    if (act) void cluster.clock.wait(afterMs).then(() => act("server-2"));
  };
}

test.each([
  ["never ends", { errorAfterMs: Infinity }, /^fail: a training got no response/],
  ["ends by the drill's own timeout", { trainingError: new Unreachable("timeout", "20m") }, /^fail: .* no response/],
  ["fails after 31 s", { errorAfterMs: 31_000 }, /^fail: .* after 31(\.\d)? s.*30 s are allowed/],
])("the drill fails if the training on the killed node %s", async (_title, planted, detail) => {
  Object.assign(cluster.planted, planted);
  expect(await findProblems()).toEqual({ training: expect.stringMatching(detail) });
  expect(cluster.time).toBeLessThan(90_000);
  expect([...cluster.dead]).toEqual([]);
});

test.each([0.01, 10])(
  "when a training step takes %d ms, the drill's trainings still run when the node is killed, and progress is printed at least every 20 s",
  async (msPerStep) => {
    cluster.planted.msPerStep = msPerStep;
    expect(await findProblems()).toEqual({});
    const times = [...progress.map(({ at }) => at), cluster.time];
    expect(Math.max(...times.slice(1).map((at, index) => at - times[index]))).toBeLessThan(20_000);
  },
);

test("the drill fails if inference requests go unanswered for too long, or if all of them fail during the measurement", async () => {
  cluster.planted.rlStays = true;
  cluster.heal = async (node) => void (await cluster.clock.wait(1_000), cluster.dead.delete(node));
  expect(await findProblems()).toEqual({ inference: expect.stringMatching(/^fail: \d+ ms without a response/) });
  cluster = new ClusterDouble();
  let calls = 0;
  cluster.infer = () => (++calls <= 3 ? Promise.resolve() : Promise.reject(new Error("answered 503")));
  expect(await findProblems()).toEqual({ inference: expect.stringMatching(/^fail: none of \d+/) });
});

test.each([
  [23_000, {}],
  [40_000, { inference: expect.stringMatching(/^fail: a request hung for 40 s/) }],
])(
  "one inference request that hangs %d ms on the dead node fails the drill only if it exceeds the time limit",
  async (ms, problems) => {
    let isLost = false;
    cluster.infer = async () => {
      if (isLost || cluster.dead.size === 0) return;
      isLost = true;
      await cluster.clock.wait(ms);
      throw new Error("no answer");
    };
    const { heal } = cluster;
    cluster.heal = (node) => cluster.clock.wait(20_000).then(() => heal(node));
    expect(await findProblems()).toEqual(problems);
  },
);

test("the drill releases its claim (lock) before it waits for recovery, because the guardian rebalances no replica while a claim is held", async () => {
  const { healthyAllocations } = cluster;
  let isClaimed = false;
  cluster.healthyAllocations = async () =>
    (await healthyAllocations()).filter(({ node }) => !isClaimed || node === cluster.dataNode);
  const underClaim: InferenceDrillOptions["underClaim"] = (work) => {
    isClaimed = true;
    return work(new AbortController().signal).finally(() => (isClaimed = false));
  };
  const { kill } = cluster;
  cluster.kill = (node) => (isClaimed ? kill(node) : Promise.reject(new Error("killed without the claim")));
  expect(await findProblems({ underClaim })).toEqual({});
});

describe("outside a lab", () => {
  test("the operator is told to cut and restore power, even with --json, and the loss is timed from when the node stops responding", async () => {
    const follow = operate(40_000);
    const lines: string[] = [];
    const logError = (line: string) => void (lines.push(line), follow(line));
    const args = ["--confirm", environment.name, "--yes", "--json"];
    const said = await saidBy(acceptanceDrillCommands, ["inference", ...args], { cluster: () => cluster, logError });
    expect(lines.filter((line) => line.includes("server-2"))).toEqual([CUT, POWER_ON]);
    expect(JSON.parse(said.written)).toMatchObject({
      verdict: "pass",
      figures: [{ unit: "ms" }, { unit: "s", value: expect.closeTo(23.3, 0) }],
    });
  });

  test("the training check is inconclusive if the operator cuts the node's power only after a training has finished", async () => {
    expect(await findProblems({ instruct: operate(120_000) })).toEqual({
      training: expect.stringMatching(/^inconclusive: a training had finished/),
    });
  });

  test("the drill ends with an error if the node still responds 300 s after the operator was told to cut its power", async () => {
    await expect(findProblems({ instruct: () => undefined })).rejects.toThrow("server-2 still answers after 300 s");
  });

  test("an interrupted drill still tells the operator to power the node on again", async () => {
    const interrupt = new AbortController();
    const lines: string[] = [];
    const instruct = (line: string) => void (lines.push(line), interrupt.abort());
    await expect(findProblems({ instruct }, interrupt.signal)).rejects.toThrow("aborted");
    expect(lines).toEqual([CUT, POWER_ON]);
  });
});
