import {
  ROLLBACK_MARKER_KV_FLAGS,
  CutoverSwitches,
  isRollbackUnfinished,
  type CutoverSwitchChange,
} from "../../runtime/guardian/cutover-switches";
import { nonEmpty } from "../support/non-empty";
import { double, KEYS, TOKENS, type Answer, type Double, type Request } from "./support/doubles";
import { ConsulKvDouble } from "../consul/support/kv-double";

let consul: Double;
let kv: ConsulKvDouble;
const moves: CutoverSwitchChange[] = [];

/** @param intercept answers a request in place of the KV store */
async function start(
  owner: string,
  traffic: string,
  intercept?: (request: Request) => Answer | undefined,
): Promise<{ rollBack(): Promise<string> }> {
  kv = new ConsulKvDouble({ [KEYS.workerOwner]: owner, [KEYS.traffic]: traffic });
  consul = await double((request) => intercept?.(request) ?? kv.answer(request));
  moves.length = 0;
  const switches = new CutoverSwitches({ address: consul.url, token: TOKENS.CONSUL_HTTP_TOKEN }, KEYS);
  return { rollBack: () => switches.rollBack((move) => void moves.push(move)) };
}
afterEach(() => consul.close());

test("a rollback sets the worker owner key and then the traffic key by check-and-set, and a second call changes nothing", async () => {
  const { rollBack } = await start("nomad", "nomad");
  expect(await rollBack()).toBe("done");
  expect(kv.writes).toEqual(["gvfx/worker-owner=nobody", "gvfx/traffic=legacy"]);
  expect(moves).toEqual([
    { key: KEYS.workerOwner, from: "nomad", to: "nobody" },
    { key: KEYS.traffic, from: "nomad", to: "legacy" },
  ]);
  expect(await rollBack()).toBe("nothing to do");
  expect(kv.writes).toHaveLength(2);
  expect(
    nonEmpty(consul.requests).every((request) => request.headers["x-consul-token"] === TOKENS.CONSUL_HTTP_TOKEN),
  ).toBe(true);
  expect(
    consul.requests.filter((request) => request.method === "GET").every((request) => request.query.has("consistent")),
  ).toBe(true);
});

test("a rollback changes only the worker owner key if traffic still goes to legacy", async () => {
  const { rollBack } = await start("nomad", "legacy");
  expect(await rollBack()).toBe("done");
  expect(kv.writes).toEqual(["gvfx/worker-owner=nobody"]);
});

test.each(["legacy", "nobody"])("a rollback writes nothing while the worker owner is %s", async (owner) => {
  const { rollBack } = await start(owner, "nomad");
  expect(await rollBack()).toBe("nothing to do");
  expect(kv.writes).toEqual([]);
});

test("if another client changes the worker owner key concurrently, the rollback stops and leaves the traffic key unchanged", async () => {
  const { rollBack } = await start("nomad", "nomad");
  kv.beforeWrite = (key) => key === KEYS.workerOwner && kv.set(key, "nobody");
  expect(await rollBack()).toBe("nothing to do");
  expect(kv.writes).toEqual([]);
  expect(kv.get(KEYS.traffic)).toBe("nomad");
});

test("a rollback retries after a concurrent write of the same value, and throws after three check-and-set conflicts", async () => {
  const { rollBack } = await start("nomad", "nomad");
  let others = 1;
  kv.beforeWrite = (key) => others-- > 0 && kv.set(key, "nomad");
  expect(await rollBack()).toBe("done");
  expect(kv.writes).toEqual(["gvfx/worker-owner=nobody", "gvfx/traffic=legacy"]);
  kv.set(KEYS.workerOwner, "nomad");
  kv.beforeWrite = (key) => kv.set(key, "nomad");
  await expect(rollBack()).rejects.toThrow("gvfx/worker-owner conflicted with another client 3 times");
});

test("a rollback leaves traffic unchanged if the operator sets the worker owner between its owner write and its traffic write", async () => {
  const { rollBack } = await start("nomad", "nomad");
  kv.beforeWrite = (key) => key === KEYS.traffic && (kv.set(KEYS.workerOwner, "legacy"), kv.set(KEYS.traffic, "nomad"));
  await rollBack();
  expect(kv.get(KEYS.workerOwner)).toBe("legacy");
  expect(kv.get(KEYS.traffic)).toBe("nomad");
});

test("a rollback interrupted by a Consul outage is completed later by whichever guardian is running", async () => {
  const { rollBack } = await start("nomad", "nomad");
  kv.outage = (request) => request.method === "PUT" && request.path.endsWith(KEYS.traffic);
  await expect(rollBack()).rejects.toThrow("PUT of gvfx/traffic answered 500");
  expect(kv.writes).toEqual(["gvfx/worker-owner=nobody"]);
  kv.outage = undefined;
  const another = new CutoverSwitches({ address: consul.url, token: TOKENS.CONSUL_HTTP_TOKEN }, KEYS);
  expect(await another.rollBack(() => undefined)).toBe("done");
  expect(kv.get(KEYS.traffic)).toBe("legacy");
  // Traffic that is moved to Nomad after the roll-back is an operator's decision.
  kv.set(KEYS.traffic, "nomad");
  expect(await another.rollBack(() => undefined)).toBe("nothing to do");
  expect(kv.get(KEYS.traffic)).toBe("nomad");
});

test("a rollback changes nothing while Consul is unreachable", async () => {
  const { rollBack } = await start("nomad", "nomad");
  kv.outage = () => true;
  await expect(rollBack()).rejects.toThrow("answered 500");
  expect(kv.writes).toEqual([]);
});

test.each([KEYS.workerOwner, KEYS.traffic])(
  "a rollback throws after Consul refuses three check-and-set writes of the key %s",
  async (key) => {
    const isWrite = ({ method, path }: Request): boolean => method === "PUT" && path.endsWith(key);
    const { rollBack } = await start("nomad", "nomad", (request) =>
      isWrite(request) ? { status: 200, body: "false" } : undefined,
    );
    await expect(rollBack()).rejects.toThrow(`${key} conflicted with another client 3 times`);
    expect(consul.requests.filter(isWrite)).toHaveLength(3);
    expect(moves.map((move) => move.key)).not.toContain(key);
  },
);

test("a rollback throws and writes nothing if the traffic key in Consul has no value", async () => {
  const { rollBack } = await start("nomad", "nomad", ({ path }) =>
    path.endsWith(KEYS.traffic) ? { status: 200, body: [{ Value: null }] } : undefined,
  );
  await expect(rollBack()).rejects.toThrow("returned no value");
  expect(kv.writes).toEqual([]);
});

test("a rollback's Consul PUT requests have a Content-Type header, and its GET requests have none", async () => {
  await (await start("nomad", "nomad")).rollBack();
  const sent = consul.requests.map(({ method, headers }) => `${method} ${headers["content-type"]}`);
  expect(new Set(sent)).toEqual(new Set(["GET undefined", "PUT text/plain"]));
});

test.each([
  [true, {}, {}],
  [false, { value: "legacy" }, {}],
  [false, { flags: 0 }, {}],
  [false, {}, { value: "legacy" }],
  // One transaction wrote both keys.
  [false, {}, { index: 2 }],
])(
  "isRollbackUnfinished returns %s when the owner key has %j and the traffic key has %j",
  (expected, owner, traffic) => {
    expect(
      isRollbackUnfinished(
        { value: "nobody", index: 2, flags: ROLLBACK_MARKER_KV_FLAGS, ...owner },
        { value: "nomad", index: 1, flags: 0, ...traffic },
      ),
    ).toBe(expected);
  },
);
