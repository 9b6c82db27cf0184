/** Connects to an environment's legacy host and its database over SSH. */
import { gvfxInvocation } from "../../command/invocation";
import { omitCredentialVariables } from "../credentials";
import type { Connection } from "../connection";
import { LEGACY_MACHINE_NAME } from "../machines";
import { runScript } from "../ssh";
import { type SqlDatabase, buildSqlQueryScript } from "./psql";
import { createCheckoutScriptRunner, type ScriptRunner } from "./shell";
import { TIMESCALE_URL_VARIABLE, readEffectiveEnvValues } from "./variables";
import type { LegacyHostReader } from "./types";
import { createLegacyHostReader } from "./host";
import { createWorkerGuard, type WorkerGuard } from "./worker-guard";

/** Command-line substring of the wrapper that runs the worker under its Consul lock (docs/guides/legacy.md). */
export const WORKER_LEASE_WRAPPER_NAME = "worker-lease";

export const createLegacyScriptRunner = (connection: Connection, signal?: AbortSignal): ScriptRunner => {
  const machine = connection.machine(LEGACY_MACHINE_NAME);
  const variables = omitCredentialVariables(connection.variables);
  return (script) => runScript(machine, script, { variables, signal });
};

/** Returns a reader of the legacy host. @throws Error when its host key is unknown */
export const connectToLegacyHostReader = (connection: Connection, signal?: AbortSignal): LegacyHostReader =>
  createLegacyHostReader(connection.env.legacy, createLegacyScriptRunner(connection, signal));

/** Returns a runner for scripts in the legacy host's checkout, as its login user. */
export const createLegacyCheckoutScriptRunner = (connection: Connection, signal?: AbortSignal): ScriptRunner =>
  createCheckoutScriptRunner(createLegacyScriptRunner(connection, signal), connection.env.legacy.checkout);

/** Returns the worker guard of legacy's checkout. Connects only when a method is called. */
export const connectToWorkerGuard = (connection: Connection, signal?: AbortSignal): WorkerGuard =>
  createWorkerGuard(
    async (script) => createLegacyCheckoutScriptRunner(connection, signal)(script),
    gvfxInvocation(connection.env.name),
  );

/** Returns a client for the Postgres database that the legacy app's TIMESCALE_URL variable points to. */
export function connectToLegacyDatabase(connection: Connection, signal?: AbortSignal): SqlDatabase {
  const { dataMove } = connection.env;
  const run = createLegacyCheckoutScriptRunner(connection, signal);
  const host = connectToLegacyHostReader(connection, signal);
  return {
    address: "the database of TIMESCALE_URL on the legacy host",
    async query(sql) {
      const { [TIMESCALE_URL_VARIABLE]: address = "" } = await readEffectiveEnvValues(host, dataMove, [
        TIMESCALE_URL_VARIABLE,
      ]);
      return run(buildSqlQueryScript(address, sql));
    },
  };
}

/**
 * Lists the workers on the legacy host that run without the lease (a Consul lock), and so are unknown to Consul.
 * @throws Error when the host cannot be inspected
 */
export async function findWorkersWithoutLease(connection: Connection): Promise<readonly string[]> {
  if (connection.env.legacy.retired) return [];
  const { running, ours, foreign } = (await connectToLegacyHostReader(connection).inspect()).writers.worker;
  return [...(running && ours ? [running] : []), ...foreign]
    .filter(({ args }) => !args.includes(WORKER_LEASE_WRAPPER_NAME))
    .map(({ pid, args }) => `process ${pid} (${args})`);
}
