/**
 * Runs the data move's steps between two real backends, up to its evidence. The legacy processes, the app's Postgres,
 * Consul and the nodes' disks are a double.
 */
import { join } from "node:path";
import { POSTGRES_STORAGE_FLAGS } from "../../../contracts/app-store";
import { silentProgress } from "../../../scripts/command/progress";
import { buildImportModeSql } from "../../../migration/convex/import-mode";
import { diffSnapshots } from "../../../migration/snapshot/diff";
import { copySnapshotWithEmptiedTables } from "../../../migration/snapshot/reduce";
import { formatConvexImportResourceUsage } from "../../../lab/bench/move-usage";
import type { DataMoveStepResults } from "../../../migration/data-move/facts";
import { MOVE_STEPS } from "../../../migration/data-move/plan";
import type { DataMoveStepContext } from "../../../migration/data-move/step";
import { createConvexAdminClient } from "../../../migration/data-move/adapters/convex-side";
import { createCachingSnapshotValidator } from "../../../migration/data-move/adapters/snapshot-validator";
import { createGitRunner, extractConvexFunctions } from "../../../scripts/systems/app/repository";
import { formatBytes } from "../../../scripts/command/format";
import { log } from "../../e2e/support/sequence";
import { environment } from "../../jobs/support/example-environment";
import { ClientsDouble, SETTINGS } from "../../migration/data-move/support/clients-double";
import { createClients, type ConvexBackend } from "./backend";
import { APP } from "./inputs";
import { PlatformBackend } from "./platform-backend";

const SWITCH = POSTGRES_STORAGE_FLAGS.marketData;
const sum = (values: number[]) => values.reduce((a, b) => a + b);

export class TimedMove {
  readonly target = new PlatformBackend();
  readonly facts = {} as DataMoveStepResults;
  private readonly seconds: Record<string, number> = {};

  constructor(
    private readonly source: ConvexBackend,
    private readonly archiveMarketData: boolean,
  ) {}

  async run(): Promise<void> {
    const { source, target, facts, seconds } = this;
    await target.start();
    log(`Postgres ${target.sql("SHOW server_version")}`);
    const receiver = await target.streamWal();
    const stream = receiver.current;
    const [context, before] = [this.createContext(), target.readUsage()];
    for (const { id, run } of MOVE_STEPS) {
      if (id === "switch") break;
      const began = performance.now();
      seconds[id] = 0;
      Object.assign(facts, { [id]: await run(context) });
      seconds[id] = (performance.now() - began) / 1_000;
      const [legacy, nomad] = [source, target].map((it) => formatBytes(it.readPeakBytes()));
      log(`${id}: ${seconds[id].toFixed(0)} s; peak memory: source ${legacy}, target ${nomad}`);
      if (id === "preflight" || id === "trial") log(JSON.stringify(facts[id].estimate));
    }
    const { size } = facts.trial.estimate!;
    log(formatConvexImportResourceUsage(size.imported ?? size, seconds.import, before, target.readUsage()).join("\n"));
    expect(await context.clients.keys.evidence()).toMatchObject({ verdict: "pass" });
    await receiver.waitForNextMark();
    expect([receiver.current, target.sql("SHOW max_wal_size")]).toEqual([stream, "1GB"]);
  }

  get haltSeconds(): number {
    return sum(MOVE_STEPS.filter(({ phase }) => phase === "freeze").map(({ id }) => this.seconds[id] ?? 0));
  }

  /** Returns an estimate's error for the steps that depend on the size, as a fraction of their measured time. */
  computeError(id: "preflight" | "trial"): number {
    const { steps } = this.facts[id].estimate!;
    const [estimated, measured] = [sum(steps.map((it) => it.seconds)), sum(steps.map((it) => this.seconds[it.step]))];
    log(`estimated ${estimated} s, measured ${measured.toFixed(0)} s`);
    return estimated / measured - 1;
  }

  createContext(): DataMoveStepContext {
    const { source, target, facts, seconds, archiveMarketData } = this;
    const io = { progress: silentProgress, say: log, signal: new AbortController().signal };
    const validate = createCachingSnapshotValidator(io);
    const { criticalTables } = environment.dataMove;
    const [legacy, nomad] = [source.access("legacy"), target.access("nomad")].map((access) =>
      createConvexAdminClient(createClients(access), {
        ...io,
        recordFolder: target.folder,
        criticalTables,
        check: validate,
      }),
    );
    const double = new ClientsDouble().withTimescale();
    double.state.files["backend/.env"] += `\n${SWITCH}=true\nTIMESCALE_URL=postgres://127.0.0.1/legacy\n`;
    double.state.timescale.source = { bingx_candles: ["row"] };
    return {
      ...io,
      clients: {
        ...double,
        source: legacy,
        target: nomad,
        storage: Object.assign(double.nodes, {
          setImportMode: async (on: boolean) => void target.sql(buildImportModeSql(on)),
        }),
        announce: async () => undefined,
        missingSafeguards: async () => [],
        importsFromHost: () => nomad.imports(),
        snapshots: {
          ...double.snapshots,
          validate,
          reduce: copySnapshotWithEmptiedTables,
          diff: async (a, b) =>
            (await diffSnapshots(a, b)).filter(({ added, removed, changed }) => added + removed + changed > 0),
        },
        app: {
          ...double.app,
          place: (folder) => extractConvexFunctions(createGitRunner(process.env, undefined), APP, "HEAD", folder),
        },
        clock: { ...double.clock, now: () => new Date() },
      },
      settings: { ...SETTINGS, criticalTables, archiveMarketData, switchesOn: [SWITCH] },
      environment: environment.name,
      move: "bench",
      consent: {},
      options: { replaceEverything: false, appCannotTrade: false, app: APP },
      fact: (id) => facts[id],
      optionalFact: (id) => facts[id],
      attempts: (id) => Number(id in seconds),
      isTargetLeftInPlace: () => false,
      emergencyStop: () => undefined,
      rewindHalt: () => undefined,
      times: () => [],
      file: (name) => join(target.folder, name),
    };
  }
}
