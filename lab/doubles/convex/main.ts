/** Entry point of the Convex double, which implements the backend's protocol on a real Postgres and object store. */
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { DeploymentStore } from "./deploy/deployments";
import { EnvironmentVariables } from "./deploy/environment";
import { createAdminKeyVerifier, createAdminRoutes, rejectUnlessAdmin } from "./http/admin";
import { FunctionRunner } from "./http/calls";
import { createDeployRoutes } from "./http/deploy";
import {
  dispatchRequest,
  createFunctionCallRoute,
  createFileStorageRoutes,
  createStatusRoutes,
  type HttpRouteHandler,
} from "./http/server";
import { SyncSession } from "./http/sync";
import { runSystemQuery } from "./http/system-queries";
import { createDiskObjectStore } from "./objects/disk";
import { createS3ObjectStore } from "./objects/s3";
import { INDEXES_BY_TABLE } from "./schema";
import { readSettings, deriveUploadSigningKey, type ConvexDoubleSettings } from "./settings";
import { ConvexFileStorage } from "./storage-files";
import type { TransactionalSqlDatabase } from "./store/sql";
import { openPostgres } from "./store/postgres";
import { openSqlite } from "./store/sqlite";
import { DocumentStore } from "./store/store";
import { ExportService } from "./transfer/export";
import { ImportFaultInjector } from "./transfer/faults";
import { ImportQueue } from "./transfer/import-queue";
import { findSchemaMismatch } from "./deploy/schema-validation";

const VERSION = "convex-double (a double of ghcr.io/get-convex/convex-backend)";
/**
 * Time to wait for Postgres, which starts at the same time. After that the process fails, and its supervisor restarts
 * it.
 */
const DATABASE_WAIT_TIMEOUT_MS = 60_000;
/** Polling interval of subscribed queries. It is short because operators watch progress through them. */
const SYNC_INTERVAL_MS = 250;
/** Grace period for requests in flight at SIGINT. It keeps an idle open connection from blocking shutdown. */
const SHUTDOWN_GRACE_MS = 5_000;
/** Maximum request body size, which must fit a whole snapshot sent to POST /api/import. */
const MAX_BODY_BYTES = 4 * 1024 ** 3;

function log(line: string): void {
  console.log(`${new Date().toISOString()} convex-double: ${line}`);
}

async function openDatabase(settings: ConvexDoubleSettings): Promise<TransactionalSqlDatabase> {
  if (settings.postgres) return openPostgres(settings.postgres);
  if (!existsSync(settings.dataFolder)) mkdirSync(settings.dataFolder, { recursive: true });
  return openSqlite(join(settings.dataFolder, "convex_double.sqlite3"));
}

function exitOnLeaseLoss(error: Error): void {
  log(`stopped: ${error.message}`);
  // Like the real backend, exit with 0 when another backend has taken over the database lease.
  process.exit(0);
}

/** Simulates a crash: logs the reason and exits with 1, without notifying clients. */
function simulateCrash(why: string): never {
  log(why);
  process.exit(1);
}

async function openStore(settings: ConvexDoubleSettings): Promise<DocumentStore> {
  const deadline = Date.now() + DATABASE_WAIT_TIMEOUT_MS;
  for (;;) {
    const database = await openDatabase(settings);
    try {
      return await DocumentStore.open(database, exitOnLeaseLoss);
    } catch (error) {
      await database.close().catch(() => undefined);
      if (Date.now() >= deadline) throw error;
      log(`database not ready: ${error instanceof Error ? error.message : String(error)}; trying again in 1 s`);
      await new Promise((resolve) => setTimeout(resolve, 1000));
    }
  }
}

/**
 * Records in the database which object store holds its files, at the first start. Throws if a later start configures a
 * different one, because the stored files would be missing.
 */
async function bindObjectStore(store: DocumentStore, place: string): Promise<void> {
  const bound = await store.fact("objects");
  if (bound === undefined) await store.setFact("objects", place);
  else if (bound !== place)
    throw new Error(
      `this database's file storage is ${bound}, but ${place} is configured: restore the previous S3_* and AWS_* variables, or start with an empty database`,
    );
}

async function main(): Promise<void> {
  const settings = readSettings(process.env);
  const { values: flags } = parseArgs({ options: { interface: { type: "string", default: "0.0.0.0" } } });
  log(`this is a double; instance ${settings.instanceName}`);
  for (const note of settings.notes) log(note);
  const store = await openStore(settings);
  if (!settings.needsDeploy) await store.make(Object.keys(INDEXES_BY_TABLE));
  const objects = settings.s3
    ? createS3ObjectStore(settings.s3, settings.instanceName)
    : createDiskObjectStore(join(settings.dataFolder, "storage"));
  await bindObjectStore(store, `${objects.kind}:${settings.instanceName}`);
  const files = new ConvexFileStorage(store, objects, settings.cloudOrigin, deriveUploadSigningKey(settings));
  const deployments = new DeploymentStore(store);
  await deployments.load();
  const environment = new EnvironmentVariables(store);
  const caller = new FunctionRunner(store, files, (path) => !settings.needsDeploy || deployments.isDeployed(path));
  const faults = new ImportFaultInjector(settings.importFaults, store, simulateCrash);
  const system = {
    store,
    deployments,
    environment,
    cloudOrigin: settings.cloudOrigin,
    exports: new ExportService(store, objects, log),
    imports: new ImportQueue(store, objects, log, faults, () => deployments.tables),
    countsFrom: Date.now() + settings.tableSummariesAfter * 1000,
  };
  await system.exports.load();
  await system.imports.load();
  const isAdmin = createAdminKeyVerifier(settings);
  const pushes = createDeployRoutes(
    {
      deployments,
      environment,
      findSchemaMismatch: (source) => findSchemaMismatch(source, store),
      origins: { cloud: settings.cloudOrigin, site: settings.siteOrigin },
    },
    isAdmin,
    (request) => rejectUnlessAdmin(request, isAdmin),
  );
  const routes: HttpRouteHandler[] = [
    createStatusRoutes(settings.instanceName, VERSION),
    pushes,
    createAdminRoutes(system, objects, isAdmin),
    createFunctionCallRoute(caller),
    createFileStorageRoutes(files),
  ];

  const session = (send: (message: object) => void) =>
    new SyncSession({
      isAdmin,
      send,
      async query(path, args, admin) {
        if (!path.startsWith("_system/")) return caller.call(path, args, "query");
        if (!admin) throw new Error("BadAdminKey: system queries need an admin key");
        return runSystemQuery(system, path, args);
      },
    });

  // The idle timeout (in seconds) is longer than any request takes, except an import, which keeps its connection active
  // by responding as it progresses.
  const common = { hostname: flags.interface, idleTimeout: 255, maxRequestBodySize: MAX_BODY_BYTES };
  const api = Bun.serve<{ session?: SyncSession; timer?: ReturnType<typeof setInterval> }, never>({
    ...common,
    port: settings.ports.api,
    fetch(request, server) {
      if (/^\/api\/[\d.]+\/sync$/.test(new URL(request.url).pathname) && server.upgrade(request, { data: {} }))
        return undefined;
      return dispatchRequest(routes, request, log);
    },
    websocket: {
      open(socket) {
        const opened = session((message) => socket.send(JSON.stringify(message)));
        socket.data = { session: opened, timer: setInterval(() => void opened.refresh(), SYNC_INTERVAL_MS) };
      },
      message: (socket, text) => void socket.data.session?.receive(String(text)),
      close: (socket) => clearInterval(socket.data.timer),
    },
  });
  const site = Bun.serve({
    ...common,
    port: settings.ports.site,
    fetch: () => new Response("This double of a Convex deployment has no HTTP actions.\n", { status: 404 }),
  });
  log(
    `listening on ${settings.ports.api} and ${settings.ports.site}; ` +
      `documents in ${settings.postgres ? "Postgres" : "SQLite"}, files in ${objects.kind === "s3" ? "S3" : "a folder"}`,
  );

  process.on("SIGTERM", () => log("SIGTERM ignored, as the real backend ignores it: it stops at SIGINT"));
  process.once("SIGINT", () => {
    log("SIGINT: stopping");
    const answered = Promise.all([api.stop(), site.stop()]);
    void Promise.race([answered, new Promise((resolve) => setTimeout(resolve, SHUTDOWN_GRACE_MS))])
      .then(() => store.close())
      .finally(() => process.exit(0));
  });
}

main().catch((error: unknown) => {
  log(`failed: ${error instanceof Error ? error.message : String(error)}`);
  process.exit(1);
});
