/** Connects the cutover's `CutoverWorld` and `Ledger` interfaces to an environment's real machines. */
import { hostname, userInfo } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { kvPaths } from "../../../contracts/kv";
import { STACK_IDS } from "../../../contracts/stacks";
import { Duration } from "../../../contracts/units";
import { isAlive } from "../../procedure/lock";
import { ConsulCluster } from "../../systems/consul/cluster";
import { NomadVariables } from "../../systems/nomad/variables";
import { runScript, type SshTarget } from "../../systems/ssh";
import { backfillAccess } from "../../data/backfill/backfill-access";
import { measureCoverage } from "../../data/backfill/measure";
import { selectPairs } from "../../data/backfill/select-pairs";
import { refuseForeignApp } from "../../systems/foreign-app";
import { LEGACY } from "../../systems/machines";
import { findUnwritableKeys } from "../key-rights";
import { borrowClaim } from "../downtime";
import { moveWorld } from "../data-move/move-world";
import { moveSettings } from "../data-move/settings";
import { movesFolder } from "../data-move/journal";
import { listStoredMoves } from "../data-move/last-move";
import { checkedSnapshots } from "../data-move/world/checked-snapshots";
import type { Keys } from "../data-move/world";
import { consulKeys } from "../data-move/world/keys";
import { hostCommands } from "../../systems/legacy/connect";
import { compareSettings } from "../../systems/legacy/settings/compare";
import { silentProgress } from "../../command/progress";
import { foldChecks, type Checked } from "../../health/acceptance/result";
import { allChecks } from "../../health/doctor/command";
import { createContext } from "../../health/doctor/context";
import { listSecretValues, withoutCredentials } from "../../systems/credentials";
import { redacted } from "../../health/doctor/report";
import { bounded, runChecks } from "../../health/doctor/runner";
import { leaseAccess, leaseCommands } from "../../worker/lease-access";
import type { Connection } from "../../systems/connection";
import { isDisposable } from "../../systems/connect";
import { NomadApi, type NomadEndpoint } from "../../systems/nomad/api";

import { readGuardian, triggersOf } from "./guardian";
import { NomadLedger } from "./nomad-ledger";
import { cutoverSettings } from "./settings";
import type { CutoverWorld } from "./world";
import { acceptanceGates } from "./world/acceptance";
import { coverageOutcome } from "./world/coverage";
import { dataBack, readDataMove, snapshotKept } from "./world/data-move";
import { exchangeHosts, publicAddress } from "./world/exchange";
import { guardianEntries } from "./world/guardian-entries";
import { legacySide } from "./world/legacy";
import { findWorkers, type WorkerMachine } from "./world/machines";
import { changesByTerraform, checkPlans } from "./world/plans";
import { Terraform } from "../../systems/terraform/terraform";
import { preflightChecks } from "./world/preflight";
import { gatewayUrls, checkTraffic } from "./world/traffic";
import { workerLease } from "./world/worker-lease";

/**
 * Matches the doctor checks that test a lab's host machine: disk speed and public DNS. A lab skips them, so that a
 * cutover can be rehearsed on a slow or offline host.
 */
const OF_THE_MACHINE_BELOW = /\.(fsync|recursors)$/;
/**
 * Timeout for the doctor checks, the same as in `gvfx doctor`. It allows for a node with slow SSH logins and slow disk
 * writes.
 */
const DOCTOR_LIMIT = Duration.seconds(60);

export interface CutoverAccess {
  readonly say: (line: string) => void;
  readonly signal: AbortSignal;
}

/**
 * Opens the cutover's ledger in the environment's Nomad cluster.
 * @throws MissingCredential, or Error if the lab is not running
 */
export function cutoverLedger(connection: Connection): NomadLedger {
  return new NomadLedger({
    variables: new NomadVariables(connection.nomad("cutover-operator")),
    folder: join(".gvfx", connection.env.name, "cutover"),
    by: `${userInfo().username}@${hostname()}`,
    pid: process.pid,
    alive: isAlive,
  });
}

/**
 * Returns the verdict that the data move recorded in Consul, or "none". A forward cutover can only be planned on
 * "pass".
 */
export async function dataMoveVerdict(connection: Connection): Promise<string> {
  return (await evidenceKeys(connection).evidence()).verdict ?? "none";
}

function evidenceKeys(connection: Connection): Omit<Keys, "hold" | "end"> {
  const { addresses, token, transport } = connection.consul();
  return consulKeys(addresses, token, kvPaths(connection.env.nomad.namespace), transport);
}

/**
 * Creates the clients through which the cutover's steps inspect and change the environment.
 * @throws MissingCredential, or Error if the lab is not running
 */
export function cutoverWorld(connection: Connection, { say, signal }: CutoverAccess): CutoverWorld {
  const { env, variables } = connection;
  const settings = cutoverSettings(env);
  const paths = kvPaths(env.nomad.namespace);
  const consul = connection.consul();
  const kv = new ConsulCluster(consul.addresses, consul.token, consul.transport);
  const evidence = evidenceKeys(connection);
  const nomad = new NomadVariables(connection.nomad("cutover-operator"));
  const quiet = withoutCredentials(variables);
  const on =
    (machine: SshTarget): WorkerMachine["run"] =>
    (script) =>
      runScript(machine, script, { variables: quiet, signal });
  const read = async (key: string): Promise<string | undefined> => (await kv.read(key))?.value;
  const { legacy, dataMove } = env;
  const check = checkedSnapshots({ signal, acceptMixedNumbers: true });
  const guardian = async () =>
    readGuardian(
      await guardianEntries(
        nomad,
        new Date(Date.now() - env.cutover.watch.milliseconds - settings.guardianSilentAfter.milliseconds),
      ),
      { now: new Date(), silentAfter: settings.guardianSilentAfter, triggers: settings.triggers },
    );
  const legacyHost = legacySide({
    ...hostCommands(env),
    startFrontend: legacy.commands.startFrontend,
    stopFrontend: legacy.commands.stopFrontend,
    frontendUrl: `http://127.0.0.1:${legacy.ports.frontend}/`,
    run: on(connection.machine(LEGACY)),
    wait: (ms) => pause(ms, undefined, { signal }),
  });
  const workers = () =>
    findWorkers({
      machines: workerMachines(connection).map((machine) => ({ name: machine.name, run: on(machine) })),
      exchange: exchangeHosts(env.tuning.worker),
    });
  const lease = workerLease(leaseAccess(connection).sources, leaseCommands(env));
  const requireNoForeignApp = () => refuseForeignApp(env, connection.nomad("cutover-operator"));
  return {
    legacy: legacyHost,
    lease: {
      ...lease,
      async give(to, ...rest) {
        // The preflight checks for foreign app jobs too, but a resumed run may skip it.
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
    doctor: async (ended) => {
      const looks = await Promise.all([
        doctorChecks(connection, ended),
        preflightChecks({
          nomad: new NomadApi(until(connection.nomad("cutover-operator"), ended)),
          servers: env.nodes.length + 1,
          appNodes: env.nodes.map(({ name }) => name),
          legacy: legacyHost,
          settingDifferences: async () => compareSettings(await legacyHost.readSettings(dataMove.envFiles), env),
          workers,
          ...(env.nomad.adopt ? { requireNoForeignApp } : {}),
          unwritableKeys: () =>
            findUnwritableKeys(kv, [paths.workerOwner, paths.traffic, paths.sections, `${paths.evidence}/watch`]),
          ...(env.egress
            ? {
                egress: {
                  addresses: env.egress.addresses,
                  legacy: () => publicAddress(env.egress!.askedAt, on(connection.machine(LEGACY))),
                },
              }
            : {}),
          seeLegacy: settings.commands.seeLegacyWorker,
        }),
      ]);
      return foldChecks(looks.flat(), settings.commands.doctor);
    },
    plans: (ended) =>
      checkPlans({ stacks: STACK_IDS, hasChanges: changesByTerraform(env.name, new Terraform(env)), signal: ended }),
    convexUrl: dataMove.convexUrl.replace(/\/+$/, ""),
    dataMove: async () => readDataMove(await evidence.evidence(), movesFolder(env.name)),
    snapshotKept: (path) => snapshotKept(path, check),
    ...acceptanceGates(connection, settings),
    async coverage(ended) {
      const { data } = backfillAccess(connection, "nomad", ended);
      return coverageOutcome(
        await measureCoverage(data, {
          environment: env.name,
          side: "nomad",
          pairs: selectPairs(env.markets, { gold: true }),
          settings: env.coverage,
          progress: silentProgress,
          signal: ended,
        }),
        settings.commands,
      );
    },
    workers,
    traffic: (requests, ended) => checkTraffic({ urls: gatewayUrls(connection), requests, signal: ended }),
    guardianEntries: (since) => guardianEntries(nomad, since),
    triggers: async () => triggersOf(await guardian(), settings.guardianSilentAfter, settings.commands.rollBack),
    dataBack: (ended, claim) =>
      dataBack({
        folder: movesFolder(env.name),
        evidence: () => evidence.evidence(),
        kept: listStoredMoves(movesFolder(env.name)),
        mover: async ({ journal, folder }) => {
          const [start] = journal.entries();
          const world = await moveWorld(connection, {
            checkout: variables.GVFX_APP_SOURCE?.trim() || undefined,
            acceptMixedNumbers: start?.event === "start" && start.options.acceptMixedNumbers === true,
            progress: silentProgress,
            say,
            signal: ended,
          });
          // The data move's undo runs under the rollback's claim instead of taking another.
          const hold = async () => borrowClaim(claim);
          return {
            world: { ...world, keys: { ...world.keys, hold } },
            settings: moveSettings(env),
            journal,
            folder,
            progress: silentProgress,
            say,
            signal: ended,
          };
        },
        commands: { status: settings.commands.moveStatus, undo: `${settings.commands.move} undo --give-up-new-writes` },
      }),
    recordWatch: (verdict) => kv.set(`${paths.evidence}/watch`, verdict),
    clock: {
      now: () => new Date(),
      wait: async (ms, ended) => {
        await pause(ms, undefined, { signal: ended });
      },
    },
  };
}

/**
 * Lists each machine that can run a worker once: legacy may be hosted on an app node. In a lab, legacy shares only that
 * node's address, not its processes, so it is listed separately.
 */
function workerMachines({ env, machine }: Connection): SshTarget[] {
  const nodes = env.nodes.map(({ name }) => machine(name));
  return env.legacy.host.node === undefined || isDisposable(env) ? [...nodes, machine(LEGACY)] : nodes;
}

async function doctorChecks(connection: Connection, ended: AbortSignal): Promise<Checked[]> {
  const { env, variables } = connection;
  const credentials = connection.credentials();
  const { signal, release } = bounded(DOCTOR_LIMIT, ended);
  try {
    const results = await runChecks(
      // Skip the image checks: the images are already running, and a public registry's rate limit must not block a
      // cutover.
      allChecks(env)
        .filter(({ id }) => !id.startsWith("images."))
        .filter(({ id }) => !isDisposable(env) || !OF_THE_MACHINE_BELOW.test(id)),
      createContext(env, credentials, {
        signal,
        sshVariables: withoutCredentials(variables),
        identityFile: connection.identityFile(),
        reach: connection.translateAddress,
      }),
      { signal },
    );
    return results
      .map((result) => redacted(result, listSecretValues(credentials)))
      .map(({ check, outcome }) => ({ id: check.id, title: `${check.target}: ${check.title}`, outcome }));
  } finally {
    release();
  }
}

const until = (endpoint: NomadEndpoint, signal: AbortSignal): NomadEndpoint => ({
  ...endpoint,
  transport: { ...endpoint.transport, signal },
});
