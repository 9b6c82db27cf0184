/** Implements the drill's `DrillLab` interface on the local lab. */
import { setTimeout as pause } from "node:timers/promises";
import { JOBS } from "../../contracts/services";
import { kvPaths } from "../../contracts/kv";
import { Duration } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { ConsulClient } from "../../scripts/systems/consul/client";
import { ConsulCluster } from "../../scripts/systems/consul/cluster";
import { request } from "../../scripts/systems/http";
import { connect } from "../../scripts/systems/connect";
import { readLabEndpointsAndCredentials } from "../systems/credentials";
import { createLabFaultInjector } from "../commands/break/command";
import type { FaultInjector } from "../commands/break/fault-injector";
import { LabDockerClient } from "../systems/docker";
import { listLabMachines, publishedPortUrl, type LabMachineDefinition } from "../systems/machines";
import { readSecretValue } from "../../scripts/systems/secrets";
import { connectToLabNomad } from "../systems/clients";
import { collectLabStatus } from "../commands/status/collect";
import { Terraform } from "../../scripts/systems/terraform/terraform";
import { measureWorkerUptime } from "./analysis";
import { setUpCase, type CaseSetupContext } from "./case-setup";
import { WorkerOverlapBetweenRunsTracker } from "./between-runs";
import { DrillClock } from "./clock";
import { DuplicateRowCounter } from "./database";
import { ExchangeTestDoubleClient } from "./exchange";
import { runCleanupSteps } from "./cleanup";
import { ConsulKeyOverride } from "./consul-key-override";
import { LabOperatorActions } from "./lab-actions";
import { LabFaultInjector } from "./lab-faults";
import { startDrillCaseRecording } from "./observe";
import { NomadOperatorClient } from "../../scripts/systems/nomad/operator";
import type { RunningWorker, DrillLab } from "./drill-lab";
import { CommandInterrupted } from "../../scripts/command/errors";
import { WORKER_WITHOUT_LEASE_JOB_ID, WorkerHeartbeatStore } from "./tick-record";
import { WorkerHeartbeatReader } from "./tick-reader";
import { DrillWorkerJobController } from "./worker-jobs";
import type { Lab } from "../environments/schema";

/** A lab that is prepared for a drill, and the function that restores it afterwards. */
export interface DrillLabSession {
  readonly scene: DrillLab;
  /**
   * Returns the total time in which two of the platform's workers ran at once, and the longest time in which none ran.
   * Both are in milliseconds, and count from `since`.
   */
  readonly workers: (since: number) => Promise<{ readonly twoMs: number; readonly noneMs: number }>;
  /** Reverts all faults and the drill's other changes, and removes the lease-less comparison job. Idempotent. */
  readonly close: () => Promise<void>;
  /** Version of the container engine. */
  readonly engineVersion: string;
  /** Whether the lab runs the real Convex backend. @default false */
  readonly realConvex?: boolean;
}

/** Time allowed for a worker's first heartbeat ticks to arrive. */
const FIRST_TICK_TIMEOUT = Duration.seconds(20);

interface OpenDrillLabOptions {
  readonly signal: AbortSignal;
  readonly say: (line: string) => void;
  /** The container engine. @default the local engine */
  readonly engine?: LabDockerClient;
  /** Skips the lab's drill setup and health checks, for a caller that only cleans up after a drill. @default false */
  readonly bare?: boolean;
}

/**
 * Prepares the local lab for a drill.
 * @throws Error naming the missing prerequisite
 */
export async function openDrillLab(
  env: Environment,
  lab: Lab,
  { signal, say, engine = new LabDockerClient(), bare = false }: OpenDrillLabOptions,
): Promise<DrillLabSession> {
  const access = readLabEndpointsAndCredentials(env);
  const machines = listLabMachines(env, lab);
  const nodes = machines.filter(({ role }) => role === "node");
  const nomad = connectToLabNomad(env, access);
  const breaker = createLabFaultInjector(env, lab, engine);
  const operator = new NomadOperatorClient(connect(env).nomad("management"));
  const jobs = new DrillWorkerJobController(env, nodes, engine, nomad, operator);
  const [token, engineVersion] = await Promise.all([
    readSecretValue(connect(env), "API_TOKEN"),
    engine.text(["version", "--format", "{{.Server.Version}}"]),
  ]);

  const [clock, record, between] = [
    new DrillClock(),
    new WorkerHeartbeatStore(),
    new WorkerOverlapBetweenRunsTracker(),
  ];
  const reader = new WorkerHeartbeatReader({ engine, nodes, dataDir: env.nomad.dataDir, record, clock });
  const wait = (time: Duration): Promise<void> =>
    pause(time.milliseconds, undefined, { signal }).catch(() => {
      throw new CommandInterrupted();
    });
  const running = (policy: RunningWorker["policy"]): RunningWorker[] => record.running(policy, clock.now());
  const workerNode = (): LabMachineDefinition => {
    const [worker] = running("lease");
    const node = nodes.find(({ name }) => name === worker?.node);
    if (!node) throw new Error("no running worker with a lease was observed, so its node is unknown");
    return node;
  };
  const consulLeader = async (): Promise<LabMachineDefinition> => {
    const { leader } = await new ConsulClient(
      access.consul.address,
      { ca: access.consul.caPem },
      access.consul.token,
    ).leader();
    const machine = machines.find(({ address }) => leader.startsWith(`${address}:`));
    if (!machine) throw new Error("Consul has no leader");
    return machine;
  };
  const nomadLeader = async (): Promise<string> => {
    const leader = (await operator.servers()).find((server) => server.leader);
    if (!leader) throw new Error("Nomad has no leader");
    return leader.name;
  };
  const problems = async (): Promise<string[]> => platformProblems(env, lab, engine, operator, running);

  const io = { workerNode, nomadLeader, consulLeader };
  const faults = new LabFaultInjector(breaker, engine, jobs, io);
  const acts = new LabOperatorActions({
    jobs,
    engine,
    terraform: new Terraform(env),
    workerNode: () => workerNode().name,
    dataDir: env.nomad.dataDir,
    wait,
    wallClockOffset: () => record.wallClockOffset("lease"),
  });
  const stage: CaseSetupContext = {
    say,
    wait,
    problems,
    running,
    jobs,
    operator,
    dataNode: env.dataPlane.node,
    witness: env.witness.name,
    heartbeat: env.nomad.minHeartbeatTtl.times(2),
  };
  const consul = new ConsulCluster([access.consul.address], access.consul.token, { ca: access.consul.caPem });
  const traffic = new ConsulKeyOverride(consul, kvPaths(env.nomad.namespace).traffic);
  const exchange = machines.find(({ role }) => role === "exchange")!;
  const dataNode = nodes.find(({ name }) => name === env.dataPlane.node)!;
  const sources = {
    clock,
    record,
    reader,
    between,
    jobs,
    exchange: new ExchangeTestDoubleClient(publishedPortUrl(exchange, lab.exchange.port)),
    database: new DuplicateRowCounter(publishedPortUrl(dataNode, env.ports.convex)),
    gateways: nodes.map((node) => publishedPortUrl(node, env.ports.api)),
    token,
    say,
  };

  const scene: DrillLab = {
    now: () => clock.now(),
    wait,
    problems,
    running,
    arrange: (given) => setUpCase(given, stage),
    observe: () => startDrillCaseRecording(sources),
    perform: async (step, mark) => {
      if ("act" in step) return acts.perform(step.act, mark);
      if ("at" in step) return faults.injectLasting(step.fault, step.at, mark);
      await faults.injectMomentary(step.fault, mark);
      return {};
    },
    healAll: async () => void (await breaker.heal({}, say)),
    restore: async () => {
      if (await jobs.restoreLeased({ versions: false })) say("reverted the drill's changes to the worker job");
    },
  };
  const opened = async (): Promise<void> => {
    for (const name of await operator.restoreEligibility(nodes.map((node) => node.name)))
      say(`${name} is eligible again`);
  };
  const close = async (): Promise<void> => {
    await reader.close();
    await runCleanupSteps([
      () => breaker.heal({}, say),
      opened,
      () => jobs.removePlain(),
      () => jobs.restoreLeased({ versions: true }),
      () => traffic.restore(),
    ]);
  };

  let realConvex = false;
  if (!bare) {
    try {
      await prepareLab(breaker, env, consul, traffic, reader, say);
      await opened();
      await seen(reader, record, clock, jobs, wait);
      // Detect the real Convex from its /version response, because GVFX_LAB_CONVEX may be set only for `gvfx lab up`.
      const version = await request(`${publishedPortUrl(dataNode, env.ports.convex)}/version`, { signal });
      realConvex = version.status === 200 && !version.text.startsWith("convex-double");
      between.end(clock.now());
    } catch (error) {
      await close().catch((left: Error) => say(left.message));
      throw error;
    }
  }
  const workers: DrillLabSession["workers"] = async (from) => {
    await reader.waitUntilCaughtUp();
    const to = clock.now();
    const seen = { from, to, events: [], stretches: record.stretches(from, to), connections: [] };
    const { overlapMs, longestGapMs } = measureWorkerUptime("lease", seen);
    return { twoMs: overlapMs, noneMs: longestGapMs };
  };
  return { scene, workers, close, engineVersion: engineVersion.trim(), realConvex };
}

/**
 * Returns the problems from `gvfx lab status`. Adds one if the worker's deployment is unfinished, or if the platform
 * does not run exactly one worker.
 */
async function platformProblems(
  env: Environment,
  lab: Lab,
  engine: LabDockerClient,
  operator: NomadOperatorClient,
  running: (policy: "lease") => readonly RunningWorker[],
): Promise<string[]> {
  const [status, deployment] = await Promise.all([
    collectLabStatus(env, lab, { engine }),
    operator.deployment(JOBS.worker).catch((error: Error) => `not known: ${error.message}`),
  ]);
  const workers = running("lease");
  return [
    ...status.problems.filter(({ job }) => job !== WORKER_WITHOUT_LEASE_JOB_ID).map(({ what }) => what),
    ...(deployment === undefined || ["successful", "failed", "cancelled"].includes(deployment)
      ? []
      : [`${JOBS.worker}: its deployment is ${deployment}`]),
    ...(workers.length === 1 ? [] : [`${workers.length} workers with a lease are running`]),
  ];
}

/**
 * Reverts faults left by an earlier drill or an operator, switches traffic (including orders) to Nomad, and starts
 * reading the workers' heartbeat ticks.
 */
async function prepareLab(
  breaker: FaultInjector,
  env: Environment,
  consul: ConsulCluster,
  traffic: ConsulKeyOverride,
  reader: WorkerHeartbeatReader,
  say: (line: string) => void,
): Promise<void> {
  const owner = await new ConsulKeyOverride(consul, kvPaths(env.nomad.namespace).workerOwner).value();
  if (owner !== "nomad")
    throw new Error(
      `the worker is assigned to "${owner ?? "nobody"}", so the worker job on Nomad stays in standby and cannot be tested; assign it to Nomad: npm run gvfx -- lab up --owner nomad`,
    );
  await breaker.heal({}, say);
  await traffic.set("nomad");
  reader.start();
}

/**
 * Waits for the first heartbeats of the platform's worker.
 * @throws Error if none arrive, for example because the lab does not run the current version of the worker's test
 * double
 */
async function seen(
  reader: WorkerHeartbeatReader,
  record: WorkerHeartbeatStore,
  clock: DrillClock,
  jobs: DrillWorkerJobController,
  wait: (time: Duration) => Promise<void>,
): Promise<void> {
  await reader.waitUntilCaughtUp();
  for (let waited = 0; record.running("lease", clock.now()).length === 0; waited += 1) {
    if (waited > FIRST_TICK_TIMEOUT.seconds) {
      const [worker] = await jobs.current(JOBS.worker);
      throw new Error(
        `no worker heartbeats were observed` +
          (worker
            ? `, although ${JOBS.worker} runs on ${worker.node}: it may be waiting for the lease, ` +
              `or its image may not be the current version of the worker's test double`
            : "") +
          `; see: npm run gvfx -- lab status. A drill needs the worker's test double, so start the lab without GVFX_APP_SOURCE`,
      );
    }
    await wait(Duration.seconds(1));
  }
}
