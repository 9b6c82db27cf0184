/** Connects the cutover's `CutoverClients` and `CutoverLedger` interfaces to an environment's real machines. */
import { hostname, userInfo } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { kvPaths } from "../../contracts/kv";
import { Duration } from "../../contracts/units";
import { isProcessAlive } from "../../scripts/procedure/process-identity";
import { ConsulCluster } from "../../scripts/systems/consul/cluster";
import { NomadVariablesClient } from "../../scripts/systems/nomad/variables";
import { runScript, type SshTarget } from "../../scripts/systems/ssh";
import { createBackfillConnections } from "../../scripts/data/backfill/backfill-access";
import { measureCoverage } from "../../scripts/data/backfill/measure";
import type { CoverageReport } from "../../scripts/data/backfill/report";
import { selectPairs } from "../../scripts/data/backfill/select-pairs";
import { listExchangeCandleGaps, readWorkerMarketDataReport } from "../../scripts/data/backfill/worker-report";
import { requireNoAppJobsInOtherNamespaces } from "../../scripts/systems/existing-app-jobs";
import { LEGACY_MACHINE_NAME } from "../../scripts/systems/machines";
import { findUnwritableConsulKeys } from "../key-permissions";
import { wrapClaimForNestedProcedure } from "../downtime";
import { createDataMoveClients } from "../data-move/connect";
import { buildDataMoveSettings } from "../data-move/settings";
import { getDataMovesFolder } from "../data-move/journal";
import { listStoredDataMoves } from "../data-move/stored-moves";
import { createCachingSnapshotValidator } from "../data-move/adapters/snapshot-validator";
import type { DataMoveConsulClient } from "../data-move/clients";
import { createDataMoveConsulClient } from "../data-move/adapters/keys";
import { connectToWorkerGuard } from "../../scripts/systems/legacy/connect";
import { buildLegacyProcessSettings } from "../systems/legacy-host";
import { compareSettings } from "../../scripts/systems/legacy/settings/compare";
import { silentProgress } from "../../scripts/command/progress";
import { type CheckResult } from "../../scripts/health/acceptance/result";
import { combineCheckResults } from "./combine-checks";
import { listDoctorChecks } from "../../scripts/health/doctor/command";
import { createDoctorContext } from "../../scripts/health/doctor/context";
import { listSecretValues, omitCredentialVariables } from "../../scripts/systems/credentials";
import { redactSecrets } from "../../scripts/health/doctor/report";
import { createTimeoutSignal, runChecks } from "../../scripts/health/doctor/runner";
import { createWorkerLeaseClients, buildLeaseCommandHints } from "../../scripts/worker/lease-access";
import type { Connection } from "../../scripts/systems/connection";
import { NomadApi, type NomadEndpoint } from "../../scripts/systems/nomad/api";

import { computeRollbackTriggerStatus, judgeRollbackTriggers } from "./guardian";
import { NomadVariableLedger } from "./nomad-ledger";
import { buildCutoverSettings } from "./settings";
import type { CutoverClients } from "./clients";
import { createCutoverAcceptanceChecks } from "./adapters/acceptance";
import { checkPreHandoverMarketDataCoverage, checkCandleAndFundingCoverage } from "./adapters/coverage";
import { undoDataMove, toDataMoveStatus, isSnapshotIntact } from "./adapters/data-move";
import { listExchangeHosts, lookUpPublicAddress } from "./adapters/exchange";
import { readGuardianLedgerEntries } from "./adapters/guardian-entries";
import { createLegacyProcessControl } from "./adapters/legacy";
import { listWorkerProcessesOnMachines, type WorkerMachine } from "./adapters/machines";
import { createStackChangeDetector, listStacksToCheck, checkStacksForChanges } from "./adapters/plans";
import { Terraform } from "../../scripts/systems/terraform/terraform";
import { runPreflightChecks } from "./adapters/preflight";
import { listGatewayCheckUrls, countLegacyAndNomadResponses } from "./adapters/traffic";
import { createCutoverLeaseClient } from "./adapters/worker-lease";
import { isStoredInPostgres, POSTGRES_STORAGE_FLAGS } from "../../contracts/app-store";
import { ingestedPairs } from "../../contracts/markets";
import { createAppApiReader } from "../../scripts/systems/app/reader";
import { createFreshnessThresholds } from "../systems/thresholds";
import { connectToPlatformDatabase } from "../../scripts/systems/platform-postgres";
import { isDisposableEnvironment } from "../../environments/sandbox";

/**
 * Matches the doctor checks that test a sandbox's host machine: disk speed and public DNS. A sandbox skips them, so that a
 * cutover can be rehearsed on a slow or offline host.
 */
const SANDBOX_HOST_CHECK_IDS = /\.(fsync|recursors)$/;
/**
 * Timeout for the doctor checks, the same as in `gvfx doctor`. It allows for a node with slow SSH logins and slow disk
 * writes.
 */
const DOCTOR_TIMEOUT = Duration.seconds(60);

export interface CutoverClientsOptions {
  readonly say: (line: string) => void;
  readonly signal: AbortSignal;
}

/**
 * Opens the cutover's ledger in the environment's Nomad cluster.
 * @throws MissingCredential
 */
export function openCutoverLedger(connection: Connection): NomadVariableLedger {
  return new NomadVariableLedger({
    variables: new NomadVariablesClient(connection.nomad("cutover-operator")),
    folder: join(".gvfx", connection.env.name, "cutover"),
    by: `${userInfo().username}@${hostname()}`,
    pid: process.pid,
    alive: isProcessAlive,
  });
}

/**
 * Returns the verdict that the data move recorded in Consul, or "none". A forward cutover can only be planned on
 * "pass".
 */
export async function readDataMoveVerdict(connection: Connection): Promise<string> {
  return (await openEvidenceKeys(connection).evidence()).verdict ?? "none";
}

function openEvidenceKeys(connection: Connection): Omit<DataMoveConsulClient, "hold" | "end"> {
  const { addresses, token, transport } = connection.consul();
  return createDataMoveConsulClient(addresses, token, kvPaths(connection.env.nomad.namespace), transport);
}

/**
 * Creates the clients through which the cutover's steps inspect and change the environment.
 * @throws MissingCredential
 */
export function createCutoverClients(connection: Connection, { say, signal }: CutoverClientsOptions): CutoverClients {
  const { env, variables } = connection;
  const settings = buildCutoverSettings(env);
  const paths = kvPaths(env.nomad.namespace);
  const consul = connection.consul();
  const kv = new ConsulCluster(consul.addresses, consul.token, consul.transport);
  const evidence = openEvidenceKeys(connection);
  const nomad = new NomadVariablesClient(connection.nomad("cutover-operator"));
  const sshVariables = omitCredentialVariables(variables);
  const scriptRunnerFor =
    (machine: SshTarget): WorkerMachine["run"] =>
    (script) =>
      runScript(machine, script, { variables: sshVariables, signal });
  const read = async (key: string): Promise<string | undefined> => (await kv.read(key))?.value;
  const { legacy, dataMove } = env;
  const check = createCachingSnapshotValidator({ signal, acceptMixedNumbers: true });
  const guardian = async () =>
    computeRollbackTriggerStatus(
      await readGuardianLedgerEntries(
        nomad,
        new Date(Date.now() - env.cutover.watch.milliseconds - settings.guardianSilentAfter.milliseconds),
      ),
      { now: new Date(), silentAfter: settings.guardianSilentAfter, triggers: settings.triggers },
    );
  const legacyHost = createLegacyProcessControl({
    ...buildLegacyProcessSettings(env),
    startFrontend: legacy.commands.startFrontend,
    stopFrontend: legacy.commands.stopFrontend,
    frontendUrl: `http://127.0.0.1:${legacy.ports.frontend}/`,
    run: scriptRunnerFor(connection.machine(LEGACY_MACHINE_NAME)),
    wait: (ms) => pause(ms, undefined, { signal }),
  });
  const workers = () =>
    listWorkerProcessesOnMachines({
      machines: workerMachines(connection).map((machine) => ({ name: machine.name, run: scriptRunnerFor(machine) })),
      exchange: listExchangeHosts(env.tuning.worker),
    });
  const lease = createCutoverLeaseClient(createWorkerLeaseClients(connection).sources, buildLeaseCommandHints(env));
  const requireNoForeignApp = () => requireNoAppJobsInOtherNamespaces(env, connection.nomad("cutover-operator"));
  const measure = async (stepSignal: AbortSignal): Promise<CoverageReport> =>
    measureCoverage(createBackfillConnections(connection, "nomad", stepSignal).data, {
      environment: env.name,
      side: "nomad",
      pairs: selectPairs(env.markets, { gold: true }),
      settings: env.coverage,
      holes: listExchangeCandleGaps(await readWorkerMarketDataReport(connection, stepSignal)),
      signal: stepSignal,
    });
  return {
    legacy: legacyHost,
    workerGuard: connectToWorkerGuard(connection, signal),
    thresholds: isStoredInPostgres(env.tuning.api, POSTGRES_STORAGE_FLAGS.trading)
      ? createFreshnessThresholds(
          createAppApiReader(connection, "nomad"),
          connectToPlatformDatabase(connection, signal),
          ingestedPairs(env.markets),
        )
      : undefined,
    lease: {
      ...lease,
      async give(to, ...rest) {
        // Refuse to hand the worker to Nomad if the app already runs there in jobs that the platform does not manage.
        // The preflight checks this too, but a resumed cutover may skip the preflight.
        if (to === "nomad") await requireNoForeignApp();
        return lease.give(to, ...rest);
      },
    },
    async switches() {
      const [owner, traffic, sections] = await Promise.all(
        [paths.workerOwner, paths.traffic, paths.sections].map(read),
      );
      return { owner, traffic, sections };
    },
    setSwitch: (name, to) => kv.set(paths[name], to),
    doctor: async (stepSignal) => {
      const checkResults = await Promise.all([
        runDoctorChecks(connection, stepSignal),
        runPreflightChecks({
          nomad: new NomadApi(withAbortSignal(connection.nomad("cutover-operator"), stepSignal)),
          servers: env.nodes.length + 1,
          appNodes: env.nodes.map(({ name }) => name),
          legacy: legacyHost,
          settingDifferences: async () => compareSettings(await legacyHost.readSettings(dataMove.envFiles), env),
          ...(isStoredInPostgres(env.tuning.api, POSTGRES_STORAGE_FLAGS.trading) && {
            readApp: createAppApiReader(connection, "nomad"),
          }),
          workers,
          ...(env.nomad.adopt ? { requireNoForeignApp } : {}),
          unwritableKeys: () =>
            findUnwritableConsulKeys(kv, [paths.workerOwner, paths.traffic, paths.sections, `${paths.evidence}/watch`]),
          ...(env.egress
            ? {
                egress: {
                  addresses: env.egress.addresses,
                  legacy: () =>
                    lookUpPublicAddress(
                      env.egress!.addressServices,
                      scriptRunnerFor(connection.machine(LEGACY_MACHINE_NAME)),
                    ),
                },
              }
            : {}),
          seeLegacy: settings.commands.seeLegacyWorker,
        }),
      ]);
      return combineCheckResults(checkResults.flat(), settings.commands.doctor);
    },
    plans: (stepSignal) =>
      checkStacksForChanges({
        stacks: listStacksToCheck(env),
        hasChanges: createStackChangeDetector(env, new Terraform(env)),
        signal: stepSignal,
      }),
    convexUrl: dataMove.convexUrl.replace(/\/+$/, ""),
    dataMove: async () => toDataMoveStatus(await evidence.evidence(), getDataMovesFolder(env.name)),
    isSnapshotIntact: (path) => isSnapshotIntact(path, check),
    ...createCutoverAcceptanceChecks(connection, settings, say),
    async feeds(stepSignal) {
      const { data } = createBackfillConnections(connection, "nomad", stepSignal);
      return checkPreHandoverMarketDataCoverage(await measure(stepSignal), data, env.coverage, settings.commands);
    },
    coverage: async (stepSignal) => checkCandleAndFundingCoverage(await measure(stepSignal), settings.commands),
    workerReport: (stepSignal) => readWorkerMarketDataReport(connection, stepSignal),
    workers,
    traffic: (requests, stepSignal) =>
      countLegacyAndNomadResponses({ urls: listGatewayCheckUrls(connection), requests, signal: stepSignal }),
    guardianEntries: (since) => readGuardianLedgerEntries(nomad, since),
    triggers: async () =>
      judgeRollbackTriggers(await guardian(), settings.guardianSilentAfter, settings.commands.rollBack),
    undoDataMove: (stepSignal, claim) =>
      undoDataMove({
        folder: getDataMovesFolder(env.name),
        evidence: () => evidence.evidence(),
        storedMoves: listStoredDataMoves(getDataMovesFolder(env.name)),
        openMove: async ({ journal, folder }) => {
          const [start] = journal.entries();
          const clients = await createDataMoveClients(connection, {
            checkout: variables.GVFX_APP_SOURCE?.trim() || undefined,
            acceptMixedNumbers: start?.event === "start" && start.options.acceptMixedNumbers === true,
            progress: silentProgress,
            say,
            signal: stepSignal,
          });
          // The rollback already holds a claim (a lock in Consul), so the data move's undo reuses it instead of taking
          // another.
          const hold = async () => wrapClaimForNestedProcedure(claim);
          return {
            clients: { ...clients, keys: { ...clients.keys, hold } },
            settings: buildDataMoveSettings(env),
            journal,
            folder,
            progress: silentProgress,
            say,
            signal: stepSignal,
          };
        },
        commands: { status: settings.commands.moveStatus, undo: `${settings.commands.move} undo --give-up-new-writes` },
      }),
    recordWatch: (verdict) => kv.set(`${paths.evidence}/watch`, verdict),
    clock: {
      now: () => new Date(),
      wait: async (ms, stepSignal) => {
        await pause(ms, undefined, { signal: stepSignal });
      },
    },
  };
}

/**
 * Lists the machines that can run a worker: the app nodes and the legacy host. If the legacy host is one of the app
 * nodes, it is listed once. In a sandbox it is always listed separately, because there it has its own process list.
 */
function workerMachines({ env, machine }: Connection): SshTarget[] {
  const nodes = env.nodes.map(({ name }) => machine(name));
  return env.legacy.host.node === undefined || isDisposableEnvironment(env)
    ? [...nodes, machine(LEGACY_MACHINE_NAME)]
    : nodes;
}

async function runDoctorChecks(connection: Connection, stepSignal: AbortSignal): Promise<CheckResult[]> {
  const { env, variables } = connection;
  const credentials = connection.credentials();
  const { signal, release } = createTimeoutSignal(DOCTOR_TIMEOUT, stepSignal);
  try {
    const results = await runChecks(
      // Skip the image checks: the images are already running, and a public registry's rate limit must not block a
      // cutover.
      listDoctorChecks(env)
        .filter(({ id }) => !id.startsWith("images."))
        .filter(({ id }) => !isDisposableEnvironment(env) || !SANDBOX_HOST_CHECK_IDS.test(id)),
      createDoctorContext(env, credentials, {
        signal,
        sshVariables: omitCredentialVariables(variables),
        identityFile: connection.identityFile(),
        reach: connection.translateAddress,
      }),
      { signal },
    );
    return results
      .map((result) => redactSecrets(result, listSecretValues(credentials)))
      .map(({ check, outcome }) => ({ id: check.id, title: `${check.target}: ${check.title}`, outcome }));
  } finally {
    release();
  }
}

const withAbortSignal = (endpoint: NomadEndpoint, signal: AbortSignal): NomadEndpoint => ({
  ...endpoint,
  transport: { ...endpoint.transport, signal },
});
