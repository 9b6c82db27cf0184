/**
 * Runs the reads of `data move --dry-run` with the real clients, against a double of ssh that prints nothing and an HTTP
 * double. A call that is not marked as a read fails the dry run, whatever the doubles answer.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { port } from "../../../contracts/units";
import { silentProgress } from "../../../scripts/command/progress";
import { withDryRun } from "../../../scripts/command/write-guard";
import { createConvexTransferAccess } from "../../../migration/systems/convex-transfer";
import type { DataMoveClients } from "../../../migration/data-move/clients";
import { createDataMoveClients } from "../../../migration/data-move/connect";
import { buildDataMoveSettings } from "../../../migration/data-move/settings";
import { runPreflight } from "../../../migration/data-move/steps/preflight";
import { connect } from "../../../scripts/systems/connect";
import type { Connection } from "../../../scripts/systems/connection";
import type { SecretStore } from "../../../scripts/systems/secret-store";
import { startDouble, type Double } from "../../health/doctor/doubles/server";
import { environment } from "../../jobs/support/example-environment";

let folder: string;
let server: Double;
let connection: Connection;
let clients: DataMoveClients;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "gvfx-dry-run-"));
  writeFileSync(
    join(folder, "ssh"),
    `#!/bin/sh\nsed '/^exit$/q' >>"$(dirname "$0")/scripts"\nprintf 'GVFX_OUTPUT_BEGINS\\nfree 1\\n'\n`,
    { mode: 0o755 },
  );
  server = await startDouble(({ path, body }) =>
    path === "/v1/internal/acl/authorize" ? { body: [{ Allow: !body.includes(".record") }] } : { status: 404 },
  );
  const secrets = { read: async () => ({ fields: { INSTANCE_SECRET: "0".repeat(64) }, version: 1 }) };
  const env = { ...environment, dataMove: { ...environment.dataMove, app: undefined } };
  connection = {
    ...connect(env, { PATH: `${folder}:${process.env.PATH}` }),
    machine: (name) => ({ name, user: "root", host: "127.0.0.1", port: port(22), hostKey: "ssh-ed25519 AAAA" }),
    urls: () => [server.url],
    consul: () => ({ addresses: [server.url], token: "token", transport: {} }),
    nomad: () => ({ addresses: [server.url], token: "token", namespace: "gvfx", transport: {} }),
    secrets: () => secrets as unknown as SecretStore,
  };
  clients = await createDataMoveClients(connection, {
    checkout: undefined,
    acceptMixedNumbers: false,
    progress: silentProgress,
    say: () => undefined,
    signal: new AbortController().signal,
  });
});
afterEach(async () => {
  await server.close();
  rmSync(folder, { recursive: true });
});

test("the preflight of a dry run sends only reads, and still finds a key that the token may not write", async () => {
  const { problems } = await withDryRun(() =>
    runPreflight({
      clients,
      settings: buildDataMoveSettings(connection.env),
      options: { replaceEverything: false, appCannotTrade: false, app: "" },
    }),
  );
  expect(problems).toContainEqual(expect.stringMatching(/may not write \S+\/data-move\.record,/));
  const others = server.requests.filter(({ method, path }) => method !== "GET" && path !== "/api/query");
  expect(new Set(others.map(({ path }) => path))).toEqual(new Set(["/v1/internal/acl/authorize"]));
  expect(readFileSync(join(folder, "scripts"), "utf8")).toContain("SET default_transaction_read_only = on;\nSELECT");
});

test("a dry run may make the reads that follow the first checks", async () => {
  const reads = () =>
    Promise.allSettled([
      createConvexTransferAccess(connection, "legacy").inspectBackend!(),
      clients.importsFromHost(server.url),
      clients.host.checkReadiness({}),
      clients.target.counts(),
      clients.target.markWrites(),
      clients.api.livePositions(),
      clients.storage.backupState(),
      clients.missingSafeguards(),
    ]);
  await expect(withDryRun(reads)).resolves.toHaveLength(8);
});

test.each<[string, () => Promise<unknown>]>([
  ["stop the worker", () => clients.host.stop("worker")],
  ["replace an env file", () => clients.host.replaceFile("backend/.env", "", { expected: "0" })],
  ["set the kill switch", () => clients.api.setKillSwitch("gold", { enabled: true, reason: null })],
  ["record a verdict", () => clients.keys.setEvidence({ verdict: "pass", record: "{}" })],
  ["put Postgres into import mode", () => clients.storage.setImportMode(true)],
  ["request a base backup", () => clients.storage.requestBaseBackup()],
])("a dry run cannot %s", async (_, write) => {
  await expect(withDryRun(write)).rejects.toMatchObject({ name: "DryRunWriteError" });
  expect(server.requests).toEqual([]);
});
