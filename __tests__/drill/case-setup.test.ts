/** Establishing a case's preconditions, on a double of the lab. */
import { Duration } from "../../contracts/units";
import { workerJob } from "../../constructs/jobs/worker";
import { renderJobJson } from "../../constructs/nomad/render";
import { loadEnvironment } from "../../environments/load";
import { setUpCase, type CaseSetupContext } from "../../lab/drills/case-setup";
import { hasFakeWallClock, buildLeaselessWorkerJob } from "../../lab/drills/job-variants";
import type { RegisteredJob } from "../../scripts/systems/nomad/operator";
import type { RunningWorker } from "../../lab/drills/drill-lab";
import type { NomadAllocation } from "../../scripts/systems/nomad/client";
import { environment, unpinned } from "../jobs/support/example-environment";

const env = loadEnvironment("lab");
const worker = JSON.parse(renderJobJson(workerJob(environment, unpinned))) as RegisteredJob;

/** Time passes only during a wait; each request takes effect at once. */
class StageDouble implements CaseSetupContext {
  readonly done: string[] = [];
  readonly dataNode = "server-1";
  readonly witness = "witness";
  readonly heartbeat = Duration.seconds(10);
  readonly waited: Duration[] = [];
  leader = "server-1";
  leased = worker;
  plain: RegisteredJob | undefined;
  workers: RunningWorker[] = [{ policy: "lease", instance: "a", node: "server-1" }];
  restarts = 0;
  private count = 0;

  readonly say = () => undefined;
  readonly wait = async (time: Duration) => void this.waited.push(time);
  readonly problems = async (): Promise<readonly string[]> => [];
  readonly running = (policy: RunningWorker["policy"]) => this.workers.filter((it) => it.policy === policy);
  move(policy: RunningWorker["policy"], node: string): void {
    this.workers = [
      ...this.workers.filter((it) => it.policy !== policy),
      { policy, instance: `i-${(this.count += 1)}`, node },
    ];
  }
  readonly jobs = {
    leased: async () => this.leased,
    placePlain: async (node: string) => {
      this.done.push(`place ${node}`);
      this.plain = buildLeaselessWorkerJob(worker, env, node);
      this.restarts = 0;
      this.move("plain", node);
    },
    allocations: async () => [],
    current: async (job: string) =>
      this.workers
        .filter(({ policy }) => (policy === "plain") === job.endsWith("-plain"))
        .map(
          ({ instance, node }) =>
            ({ id: instance, node, tasks: [{ restarts: this.restarts }] }) as unknown as NomadAllocation,
        ),
  };
  readonly operator = {
    servers: async () =>
      ["server-1", "server-2", "witness"].map((name) => ({ id: `r-${name}`, name, leader: name === this.leader })),
    transferLeadership: async (id: string) => {
      this.done.push(`lead ${id}`);
      this.leader = id.slice(2);
    },
    job: async () => this.plain,
    register: async (job: RegisteredJob) => {
      this.done.push(`register ${job.ID}`);
      if (job.ID === worker.ID) {
        this.leased = job;
        this.move("lease", this.running("lease")[0].node);
      } else this.plain = job;
    },
    close: async (node: string) => void this.done.push(`close ${node}`),
    open: async (node: string) => void this.done.push(`open ${node}`),
    stopAllocation: async (id: string) => {
      this.done.push(`stop ${id}`);
      this.move("lease", "server-2");
    },
  };
}

test("setup places the lease-free comparison worker on the leased worker's node, and a second setup leaves it there", async () => {
  const stage = new StageDouble();
  await setUpCase({}, stage);
  await setUpCase({}, stage);
  expect(stage.done).toEqual(["place server-1"]);
});

test.each<[string, (stage: StageDouble) => void]>([
  ["the other one has moved", (stage) => stage.move("lease", "server-2")],
  ["it was restarted, which would delay its next restart", (stage) => (stage.restarts = 1)],
  ["there are two of it", (stage) => stage.workers.push({ policy: "plain", instance: "z", node: "server-1" })],
])(
  "setup recreates the lease-free comparison worker that runs beside the leased worker when %s",
  async (_why, change) => {
    const stage = new StageDouble();
    await setUpCase({}, stage);
    stage.done.length = 0;
    change(stage);
    await setUpCase({}, stage);
    expect(stage.done).toEqual([`place ${stage.running("lease")[0].node}`]);
  },
);

test("setup transfers Nomad's leadership only when the case needs a different leader, and does not move the worker", async () => {
  const stage = new StageDouble();
  await setUpCase({ leader: "worker-node" }, stage);
  await setUpCase({ leader: "other" }, stage);
  await setUpCase({ leader: "other" }, stage);
  await setUpCase({ leader: "witness" }, stage);
  await setUpCase({ leader: "worker-node" }, stage);
  expect(stage.done).toEqual(["place server-1", "lead r-witness", "lead r-server-1"]);
  // Each new leader receives every node's heartbeat before a fault is injected.
  expect(stage.waited.filter((time) => time.seconds === 11)).toHaveLength(2);
  expect(stage.running("lease")).toEqual([{ policy: "lease", instance: "a", node: "server-1" }]);
});

test("the worker is moved off the data node, which is eligible again afterwards", async () => {
  const stage = new StageDouble();
  await setUpCase({ offDataNode: true }, stage);
  await setUpCase({ offDataNode: true }, stage);
  expect(stage.done).toEqual(["close server-1", "stop a", "open server-1", "place server-2"]);
});

test("a case that shifts the clock gives both worker jobs a fake wall clock, and the next setup removes it from the lease-free job", async () => {
  const stage = new StageDouble();
  await setUpCase({ movableClock: true }, stage);
  expect([hasFakeWallClock(stage.leased), hasFakeWallClock(stage.plain!)]).toEqual([true, true]);
  await setUpCase({}, stage);
  expect(hasFakeWallClock(stage.plain!)).toBe(false);
});

test("case setup fails with the reason if the lab stays unhealthy or Nomad's leadership does not transfer", async () => {
  jest.spyOn(Date, "now").mockImplementation(
    (() => {
      let now = 0;
      return () => (now += 10_000);
    })(),
  );
  try {
    const stage = new StageDouble();
    Object.assign(stage, { problems: async () => ["gvfx-api: 1 of 2 healthy"] });
    await expect(setUpCase({}, stage)).rejects.toThrow(/gvfx-api: 1 of 2 healthy.* 3m/);
    const stuck = new StageDouble();
    Object.assign(stuck.operator, { transferLeadership: async () => undefined });
    await expect(setUpCase({ leader: "witness" }, stuck)).rejects.toThrow(/^witness .* leader/);
  } finally {
    jest.restoreAllMocks();
  }
});
