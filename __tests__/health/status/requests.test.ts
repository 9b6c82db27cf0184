/** The number and concurrency of the requests that `gvfx status` sends. One TLS double stands for Nomad and Consul. */
import { createServer, type Server } from "node:https";
import type { AddressInfo } from "node:net";
import { gzipSync } from "node:zlib";
import { listDeployedJobNames } from "../../../contracts/services";
import { Duration } from "../../../contracts/units";
import { STATUS_REQUEST_OPTIONS } from "../../../scripts/health/status/sources";
import { collectPlatformStatus } from "../../../scripts/health/status/status";
import { connect } from "../../../scripts/systems/connect";
import { extendTransport, type Connection } from "../../../scripts/systems/connection";
import { NomadSecretStore } from "../../../scripts/systems/nomad/secret-store";
import { withoutVault as env } from "../../jobs/support/example-environment";
import { ALLOCATION } from "../../systems/support/nomad-doubles";
import { makeCertificates } from "../doctor/doubles/certificates";

/** Nomad's default `http_max_conns_per_client`. */
const CONNECTION_LIMIT = 100;
const { ca, cert, key } = makeCertificates();

let server: Server;
let paths: string[];
let uncompressed: string[];
let jobs: string[];
let owner: string;
/** Returns a promise that delays the response to a path. */
let hold: (path: string) => Promise<unknown> | undefined;

function answer(path: string): unknown {
  const [, id, part] = /^\/v1\/job\/([^/]+)(.*)$/.exec(path) ?? [];
  const Tasks = [{ Config: { image: "app@sha256:0" } }];
  if (part === "")
    return { ID: id, Type: "service", Version: 0, Stop: false, TaskGroups: [{ Name: "g", Count: 1, Tasks }] };
  if (part === "/allocations") return [ALLOCATION];
  const entry = { Value: btoa(owner), Session: "s", CreateIndex: 1, ModifyIndex: 1 };
  return {
    "/v1/status/leader": "127.0.0.1:4647",
    "/v1/agent/members": { Members: [] },
    "/v1/nodes": [],
    "/v1/jobs": jobs.map((ID) => ({ ID, ParentID: "" })),
    "/v1/allocations": [],
    "/v1/txn": { Results: [{ KV: entry }, { KV: entry }] },
    "/v1/session/info/s": [{ Name: "worker", Node: "server-1", TTL: "10s", LockDelay: 0 }],
  }[path];
}

// The double shares its thread with the client, so on a busy machine its handshakes outlast the real timeouts.
const realOptions = { ...STATUS_REQUEST_OPTIONS };
const minute = Duration.minutes(1);
beforeAll(() => void Object.assign(STATUS_REQUEST_OPTIONS, { connectTimeout: minute, responseTimeout: minute }));
afterAll(() => void Object.assign(STATUS_REQUEST_OPTIONS, realOptions));

beforeEach(async () => {
  [paths, uncompressed, jobs, owner, hold] = [[], [], [...listDeployedJobNames(env)], "legacy", () => undefined];
  server = createServer({ cert, key }, async ({ url = "", headers }, response) => {
    paths.push(url);
    const [path] = url.split("?");
    await hold(path);
    const body = JSON.stringify(answer(path));
    if (body === undefined) return response.writeHead(404).end();
    if (headers["accept-encoding"] === "gzip")
      return response.setHeader("content-encoding", "gzip").end(gzipSync(body));
    uncompressed.push(url);
    response.end(body);
  });
  server.maxConnections = CONNECTION_LIMIT;
  await new Promise<void>((done) => server.listen(0, "127.0.0.1", done));
});
afterEach(() => void server.close().closeAllConnections());

function connectToDouble(): Connection {
  const addresses = [`https://127.0.0.1:${(server.address() as AddressInfo).port}`];
  const endpoint = { addresses, namespace: "gvfx", token: "token", transport: { ca } };
  const unreachable = (): never => {
    throw new Error("not part of this test");
  };
  return {
    ...connect(env, {}),
    nomad: () => endpoint,
    consul: () => endpoint,
    secrets: (_purpose, transport) => new NomadSecretStore(extendTransport(endpoint, transport)),
    urls: unreachable,
    machine: unreachable,
    readAllocation: unreachable,
  };
}

const count = (part: string): number => paths.filter((path) => path.includes(part)).length;

test("the list of all allocations is read once, no earlier job version is read, and every response is compressed", async () => {
  const status = await collectPlatformStatus(connectToDouble());
  expect(status.release?.running).toHaveLength(1);
  expect(status.storage).toHaveProperty("value");
  expect([count("task_states=true"), count("/versions")]).toEqual([1, 0]);
  expect(uncompressed).toEqual([]);
});

test("200 further jobs cost one request each, and stay within Nomad's limit of connections", async () => {
  await collectPlatformStatus(connectToDouble());
  const usual = count("/v1/job/");
  jobs.push(...Array.from({ length: 200 }, (_, n) => `job-${n}`));
  paths = [];
  expect((await collectPlatformStatus(connectToDouble())).nomad).toMatchObject({
    value: { jobs: jobs.map((id) => ({ job: { id } })) },
  });
  expect(count("/v1/job/")).toBe(usual + 200);
});

test("Convex's admin key is read while Consul is asked for the lease, and is not awaited if legacy owns the worker", async () => {
  let onKeyRequest: (value?: unknown) => void;
  const keyRequested = new Promise((resolve) => (onKeyRequest = resolve));
  hold = (path) => {
    if (path.endsWith("/data/convex")) return new Promise(() => onKeyRequest());
    return path === "/v1/txn" ? keyRequested : undefined;
  };
  const { lease, problems, unchecked } = await collectPlatformStatus(connectToDouble());
  expect(lease).toMatchObject({ value: { owner: "legacy" } });
  expect(JSON.stringify([problems, unchecked])).not.toContain("the feeds");
});
