/** Tests that each protocol request results in one event, which claims no more than Consul's response proves. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  ConsulLeaseClient,
  type LeaseRequest,
  type ProtocolEventWithoutTimestamp,
} from "../../../runtime/worker-lease/consul";
import { ConsulEndpoints } from "../../../runtime/worker-lease/consul-endpoints";
import { ConsulTokenFile } from "../../../runtime/worker-lease/token";
import { FailureLog } from "../../../runtime/worker-lease/failure-log";
import { ConsulDouble, type Endpoint, type Fault, LEASE_KEY, OWNER_KEY } from "./support/consul-double";
import { recordingLog, settingsWith, TIMING } from "./support/program";

const folder = mkdtempSync(join(tmpdir(), "gvfx-consul-"));
const tokenFile = join(folder, "token");
afterAll(() => rmSync(folder, { recursive: true }));

let consul: ConsulDouble;
let agent: Endpoint;
beforeEach(async () => {
  consul = new ConsulDouble();
  agent = await consul.listen();
  writeFileSync(tokenFile, "token-of-the-test\n");
});
afterEach(() => consul.close());

function client({ node = "server-1" } = {}) {
  const { log, lines } = recordingLog();
  const now = () => performance.now();
  const settings = settingsWith({ node, agents: [agent.url], tokenFile, timing: { ...TIMING, requestTimeoutMs: 500 } });
  const secrets = new Set<string>();
  const leaseClient = new ConsulLeaseClient(settings, {
    endpoints: new ConsulEndpoints(settings.agents, { now, log }),
    token: new ConsulTokenFile(tokenFile, secrets),
    failureLog: new FailureLog(log, now),
    now,
    holder: "nomad on server-1",
  });
  return { leaseClient, lines, secrets };
}

/** Asserts the outcome's type, and returns the outcome narrowed to that type. */
function expectType<Type extends ProtocolEventWithoutTimestamp["type"]>(
  type: Type,
  outcome: ProtocolEventWithoutTimestamp,
) {
  expect(outcome.type).toBe(type);
  return outcome as Extract<ProtocolEventWithoutTimestamp, { type: Type }>;
}

/** Acquires the lease, and returns the session's ID. */
async function acquireLease(leaseClient: ReturnType<typeof client>["leaseClient"]): Promise<string> {
  const { ownerIndex } = expectType("observed", await leaseClient.perform({ type: "observe" }));
  const { session } = expectType("session-created", await leaseClient.perform({ type: "create-session" }));
  expect(await leaseClient.perform({ type: "acquire", session, ownerIndex })).toEqual({ type: "acquired", session });
  return session;
}

test("each Consul request in a lease's full lifecycle returns the expected state machine event", async () => {
  const { leaseClient, lines } = client();
  expect(await leaseClient.perform({ type: "observe" })).toEqual({
    type: "observed",
    owner: "nomad",
    ownerIndex: 11,
    holder: null,
  });
  const before = performance.now();
  const created = expectType("session-created", await leaseClient.perform({ type: "create-session" }));
  const { session } = created;
  expect(created).toEqual({ type: "session-created", session: expect.any(String), sentAt: expect.any(Number) });
  expect(created.sentAt).toBeGreaterThanOrEqual(before);
  expect(await leaseClient.perform({ type: "acquire", session, ownerIndex: 11 })).toEqual({
    type: "acquired",
    session,
  });
  expect(consul.leaseText()).toBe("nomad on server-1");
  expect(await leaseClient.perform({ type: "observe" })).toMatchObject({ holder: session });
  expect(await leaseClient.perform({ type: "renew", session })).toMatchObject({
    type: "renewed",
    session,
    owner: "nomad",
  });
  expect(await leaseClient.perform({ type: "release", session })).toEqual({ type: "released", session });
  expect(await leaseClient.perform({ type: "destroy", session })).toEqual({ type: "destroyed", session });
  expect(consul.sessions.size).toBe(0);
  expect(lines).toEqual([]);
});

test("acquiring the lease again succeeds for its holder", async () => {
  const { leaseClient } = client();
  const session = await acquireLease(leaseClient);
  expect(await leaseClient.perform({ type: "acquire", session, ownerIndex: 11 })).toEqual({
    type: "acquired",
    session,
  });
});

test("a lease renewal is timestamped before its request is sent, so a slow response cannot extend the lease", async () => {
  const { leaseClient } = client();
  const session = await acquireLease(leaseClient);
  let receivedAt = NaN;
  agent.fault = ({ path }) => {
    if (!path.includes("renew")) return undefined;
    receivedAt = performance.now();
    return { delayMs: 200 };
  };
  const before = performance.now();
  const renewed = expectType("renewed", await leaseClient.perform({ type: "renew", session }));
  expect(renewed.sentAt).toBeLessThanOrEqual(receivedAt);
  expect(performance.now() - before).toBeGreaterThan(190);
});

describe("the outcome of a lease renewal", () => {
  test.each<[string, (session: string) => void]>([
    ["the session expired", (session) => consul.end(session, "expired")],
    ["the key was deleted", () => consul.delete(LEASE_KEY)],
  ])("is renew-lost when %s", async (_, lose) => {
    const { leaseClient } = client();
    const session = await acquireLease(leaseClient);
    lose(session);
    expect(await leaseClient.perform({ type: "renew", session })).toEqual({ type: "renew-lost", session });
  });

  test("is renew-lost when another session holds the lease, although this session is still valid", async () => {
    const { leaseClient } = client();
    const session = await acquireLease(leaseClient);
    consul.delete(LEASE_KEY);
    const other = await acquireLease(client().leaseClient);
    expect(await leaseClient.perform({ type: "renew", session })).toEqual({ type: "renew-lost", session });
    expect(consul.holder()).toBe(other);
  });

  test.each<[string, () => Fault]>([
    ["a 500", () => ({ status: 500, body: "rpc error: No cluster leader" })],
    ["silence", () => "silent"],
    ["a broken connection", () => "break"],
    ["a 403", () => ({ status: 403, body: "ACL not found" })],
    ["an answer that is none", () => ({ status: 200, body: "<html>" })],
    ["a 400", () => ({ status: 400 })],
  ])(
    "is renew-failed, not renew-lost, when the session renewal or the following key read hits a fault (%s)",
    async (_, fault) => {
      const { leaseClient } = client();
      const session = await acquireLease(leaseClient);
      for (const half of ["renew", "txn"]) {
        agent.fault = ({ path }) => (path.includes(half) ? fault() : undefined);
        // The body of a renewal's 200 response is ignored.
        const readsOn = half === "renew" && JSON.stringify(fault()).includes("200");
        expect(await leaseClient.perform({ type: "renew", session })).toMatchObject({
          type: readsOn ? "renewed" : "renew-failed",
          session,
        });
      }
      agent.fault = undefined;
      expect(await leaseClient.perform({ type: "renew", session })).toMatchObject({ type: "renewed" });
    },
  );

  test("is renew-failed, not renew-lost, when a lagging server returns 404 and the session still holds the lease", async () => {
    const { leaseClient } = client();
    const session = await acquireLease(leaseClient);
    agent.fault = ({ path }) => (path.includes("renew") ? { status: 404, body: "Session id not found" } : undefined);
    expect(await leaseClient.perform({ type: "renew", session })).toEqual({ type: "renew-failed", session });
  });

  test("is renew-failed, not renew-lost, when the token loses read access and Consul omits the keys", async () => {
    const { leaseClient, lines } = client();
    const session = await acquireLease(leaseClient);
    agent.fault = ({ path }) =>
      path.includes("txn") ? { status: 200, body: JSON.stringify({ Results: [], Errors: null }) } : undefined;
    expect(await leaseClient.perform({ type: "renew", session })).toEqual({ type: "renew-failed", session });
    expect(lines).toEqual([expect.objectContaining({ level: "error", event: "consul-refuses" })]);
  });
});

describe("the outcome of an attempt to acquire the lease", () => {
  test.each<[string, () => void]>([
    ["the owner key was written since it was read", () => consul.set(OWNER_KEY, "nomad")],
    [
      "the lock-delay lasts",
      () => {
        const [session] = [...consul.sessions.keys()];
        consul.end(session, "destroyed");
      },
    ],
  ])("is acquire-refused when %s", async (_, change) => {
    const { leaseClient } = client();
    await acquireLease(leaseClient);
    const { session } = expectType("session-created", await leaseClient.perform({ type: "create-session" }));
    change();
    expect(await leaseClient.perform({ type: "acquire", session, ownerIndex: 11 })).toEqual({
      type: "acquire-refused",
      session,
      why: expect.stringMatching(/the lease was refused: failed (index check|to lock key .* due to lock delay)/),
    });
  });

  test("is acquire-failed, and the required permissions are logged, when Consul's 409 response says that the token lacks permission", async () => {
    const { leaseClient, lines } = client();
    const { session } = expectType("session-created", await leaseClient.perform({ type: "create-session" }));
    consul.tokensWithoutRights.add("token-of-the-test");
    expect(await leaseClient.perform({ type: "acquire", session, ownerIndex: 11 })).toEqual({
      type: "acquire-failed",
      session,
      why: "Consul refuses the token",
    });
    expect(lines).toEqual([
      expect.objectContaining({
        event: "consul-refuses",
        message: expect.stringContaining(
          "It needs key read on gvfx/worker-owner, key write on gvfx/worker-lease and session write on node server-1",
        ),
      }),
    ]);
  });

  test("is acquire-failed when Consul does not respond", async () => {
    const { leaseClient } = client();
    const { session } = expectType("session-created", await leaseClient.perform({ type: "create-session" }));
    agent.fault = () => "silent";
    expect(await leaseClient.perform({ type: "acquire", session, ownerIndex: 11 })).toEqual({
      type: "acquire-failed",
      session,
      why: "Consul gives no usable response",
    });
  });
});

test("releasing a lock that is not held succeeds, but a release or destroy without a usable response fails", async () => {
  const { leaseClient } = client();
  const { session } = expectType("session-created", await leaseClient.perform({ type: "create-session" }));
  expect(await leaseClient.perform({ type: "release", session })).toEqual({ type: "released", session });
  agent.fault = () => ({ status: 500 });
  expect(await leaseClient.perform({ type: "release", session })).toEqual({ type: "release-failed", session });
  expect(await leaseClient.perform({ type: "destroy", session })).toEqual({ type: "destroy-failed", session });
});

test("session creation fails for a node that Consul does not know, and the log gives the fix", async () => {
  const { leaseClient, lines } = client({ node: "elsewhere" });
  expect(await leaseClient.perform({ type: "create-session" })).toEqual({
    type: "session-failed",
    why: "Consul gives no usable response",
  });
  expect(lines[0].message).toContain("Consul knows no node elsewhere");
  expect(lines[0].fields.why).toContain("Missing node registration");
});

test("a new token in the token file is used from the next request, and the previous token is used while the file is empty", async () => {
  const { leaseClient, lines, secrets } = client();
  const session = await acquireLease(leaseClient);
  consul.tokens.clear();
  consul.tokens.add("token-of-tomorrow");
  expect(await leaseClient.perform({ type: "renew", session })).toEqual({ type: "renew-failed", session });
  writeFileSync(tokenFile, "");
  expect(await leaseClient.perform({ type: "renew", session })).toEqual({ type: "renew-failed", session });
  writeFileSync(tokenFile, "token-of-tomorrow");
  expect(await leaseClient.perform({ type: "renew", session })).toMatchObject({ type: "renewed" });
  writeFileSync(tokenFile, "");
  expect(await leaseClient.perform({ type: "renew", session })).toMatchObject({ type: "renewed" });
  expect(lines.map(({ event }) => event)).toEqual(["consul-refuses", "consul-answers"]);
  expect([...secrets]).toEqual(["token-of-the-test", "token-of-tomorrow"]);
});

test("without a token no request is sent, and the log says where the token is expected", async () => {
  rmSync(tokenFile);
  const { leaseClient, lines } = client();
  expect(await leaseClient.perform({ type: "observe" })).toEqual({
    type: "observe-failed",
    why: "Consul refuses the token",
  });
  expect(agent.requests).toEqual([]);
  expect(lines[0].fields.why).toBe(`no Consul token is available: ${tokenFile} cannot be read (ENOENT)`);
});

describe("an unexpected response from Consul", () => {
  const session = "s1";
  const keys = (owner: object) => ({
    Results: [null, { KV: { Key: OWNER_KEY, ...owner } }, { KV: { Key: LEASE_KEY } }],
  });

  test.each<[LeaseRequest, number, unknown, object]>([
    [{ type: "create-session" }, 200, {}, { type: "session-failed" }],
    [{ type: "create-session" }, 400, { ID: session }, { type: "session-failed" }],
    [{ type: "acquire", session, ownerIndex: 1 }, 400, {}, { type: "acquire-failed" }],
    [{ type: "acquire", session, ownerIndex: 1 }, 409, "text", { why: 'the lease was refused: "text"' }],
    [{ type: "acquire", session, ownerIndex: 1 }, 200, "permission denied", { type: "acquired" }],
    [{ type: "release", session }, 400, {}, { type: "release-failed" }],
    [{ type: "destroy", session }, 400, {}, { type: "destroy-failed" }],
    [{ type: "observe" }, 400, keys({ Value: null }), { type: "observe-failed" }],
    [{ type: "observe" }, 200, keys({ Value: null }), { type: "observed", owner: null, holder: null }],
    [{ type: "observe" }, 200, keys({ Value: btoa("nomad\n") }), { type: "observed", owner: "nomad" }],
  ])(
    "to the request %j, with status %d and body %j, is mapped to the lease event %j",
    async (request, status, body, outcome) => {
      agent.fault = () => ({ status, body: JSON.stringify(body) });
      expect(await client().leaseClient.perform(request)).toMatchObject(outcome);
    },
  );

  test("that omits a key is logged with that key's name", async () => {
    agent.fault = () => ({ status: 200, body: JSON.stringify({ Results: [{ KV: { Key: OWNER_KEY, Value: null } }] }) });
    const { leaseClient, lines } = client();
    await leaseClient.perform({ type: "observe" });
    expect(lines[0].fields.why).toBe(`the response omits ${LEASE_KEY}, which the token may not read`);
    expect(lines[0].message).not.toContain("previous token");
  });
});

test("a 403 with an empty token file logs that the previous token is in use; a 500 advises checking the Consul agent", async () => {
  const { leaseClient, lines } = client();
  agent.fault = () => ({ status: 500 });
  await leaseClient.perform({ type: "observe" });
  writeFileSync(tokenFile, "\n");
  agent.fault = () => ({ status: 403 });
  await leaseClient.perform({ type: "observe" });
  expect(lines.map(({ message }) => message)).toEqual([
    expect.stringContaining("Check this node's Consul agent"),
    expect.stringContaining(`${tokenFile} is empty, so the previous token is used`),
  ]);
});
