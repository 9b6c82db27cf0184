import { connect } from "../../../scripts/systems/connect";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { Duration } from "../../../contracts/units";
import { loadEnvironment } from "../../../environments/load";
import type { Environment } from "../../../environments/schema";
import {
  resolveAppApiUrls,
  createBackfillConnections,
  resolveIngestionRunTimeout,
} from "../../../scripts/data/backfill/backfill-access";
import { MissingCredential } from "../../../scripts/systems/credentials";
import { problem } from "../../command/support/problem";
import { environment as production } from "../../jobs/support/example-environment";

const lab = loadEnvironment("lab");

test("the API URLs are the nodes' gateways for the Nomad deployment, the legacy host for the legacy one, and loopback ports in the lab", () => {
  expect(resolveAppApiUrls(connect(production), "nomad")).toEqual([
    "http://100.64.0.11:8787",
    "http://100.64.0.12:8787",
  ]);
  expect(resolveAppApiUrls(connect(production), "legacy")).toEqual(["http://100.64.0.31:8787"]);
  expect(resolveAppApiUrls(connect(lab), "nomad")).toEqual(["http://127.0.0.1:18787", "http://127.0.0.1:28787"]);
  expect(resolveAppApiUrls(connect(lab), "legacy")).toEqual(["http://127.0.0.1:18788"]);
  const hidden: Environment = {
    ...lab,
    lab: { ...lab.lab!, published: lab.lab!.published.filter(({ port }) => port !== 8787) },
  };
  expect(() => resolveAppApiUrls(connect(hidden), "legacy")).toThrow(/ 8787 .* legacy.*lab\.published/);
});

test("without API_TOKEN, the backfill does not call the app's API on Nomad, and the error shows how to read the token from Vault", async () => {
  const { api } = createBackfillConnections(connect(production, {}), "nomad");
  await expect(api()).rejects.toThrow(MissingCredential);
  await expect(api()).rejects.toThrow(/API_TOKEN="\$\(vault kv get -mount=gvfx -field=API_TOKEN app\/api-token\)"/);
});

test("an unreachable API is reported with every address that was tried", async () => {
  const server = createServer((_, response) => response.writeHead(503).end());
  await new Promise<void>((done) => server.listen(0, "127.0.0.1", done));
  const { port } = server.address() as AddressInfo;
  const env: Environment = {
    ...production,
    legacy: {
      ...production.legacy,
      host: { ...production.legacy.host, tailnetAddress: "127.0.0.1" },
      ports: { ...production.legacy.ports, api: port as never },
    },
  };
  const { api } = createBackfillConnections(connect(env, {}), "legacy");
  await expect(api()).rejects.toThrow(
    problem("no-api-answers", { failures: [`http://127.0.0.1:${port} answered 503`] }),
  );
  await new Promise((done) => server.close(done));
});

test("health and backfill requests send the x-gvfx-side header, so that the gateway routes them to the chosen deployment", async () => {
  const requests: string[] = [];
  const server = createServer(({ method, url, headers }, response) => {
    requests.push(`${method} ${url} ${String(headers["x-gvfx-side"])}`);
    response.end("[]");
  });
  await new Promise<void>((done) => server.listen(0, "127.0.0.1", done));
  const gateway = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const connection = { ...connect(production, { API_TOKEN: "token" }), urls: () => [gateway] };
  const api = await createBackfillConnections(connection, "nomad").api();
  await api.ingest({ pair: "BTC-USDT", intervals: ["1m"], maxBatches: 1 });
  await new Promise((done) => server.close(done));
  expect(requests).toEqual(["GET /health nomad", "POST /ingestion/bingx/backfill nomad"]);
});

test("the ingestion run timeout is INGESTION_RUN_TIMEOUT_MIN if that is configured, and 30 minutes otherwise", () => {
  expect(resolveIngestionRunTimeout(production)).toEqual(Duration.minutes(30));
  expect(
    resolveIngestionRunTimeout({
      ...production,
      tuning: { ...production.tuning, api: { INGESTION_RUN_TIMEOUT_MIN: "45" } },
    }),
  ).toEqual(Duration.minutes(45));
});
