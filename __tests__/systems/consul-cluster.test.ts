import { ConsulCluster } from "../../scripts/systems/consul/cluster";
import { startDouble, type Double, type DoubleAnswer, type SeenRequest } from "../health/doctor/doubles/server";
import { ConsulKvDouble } from "../consul/support/kv-double";

const KEY = "gvfx/traffic";
let store: ConsulKvDouble;
let answers: (request: SeenRequest) => DoubleAnswer | undefined;
let consul: Double;
let kv: ConsulCluster;

beforeEach(async () => {
  store = new ConsulKvDouble({ [KEY]: "legacy" });
  answers = () => undefined;
  consul = await startDouble((request) => answers(request) ?? store.answer(request));
  kv = new ConsulCluster([consul.url], "token");
});
afterEach(() => consul.close());

const writes = () => consul.requests.filter(({ method }) => method === "PUT");

test("the Consul client reads a key, sets it by check-and-set, and skips a write that would not change the value", async () => {
  expect(await kv.read(KEY)).toEqual({ value: "legacy", index: 11 });
  await kv.set(KEY, "nomad");
  expect([store.get(KEY), writes().map(({ path }) => path)]).toEqual(["nomad", [`/v1/kv/${KEY}?cas=11`]]);
  await kv.set(KEY, "nomad");
  expect(writes()).toHaveLength(1);
  store.keys.delete(KEY);
  expect(await kv.read(KEY)).toBeUndefined();
  await kv.set(KEY, "legacy");
  expect(store.get(KEY)).toBe("legacy");
});

test("a Consul key that another client sets concurrently is not overwritten, and the error gives that client's value", async () => {
  store.beforeWrite = () => store.set(KEY, "nobody");
  await expect(kv.set(KEY, "nomad")).rejects.toThrow(/gvfx\/traffic .*nobody .*nomad/);
  expect(store.get(KEY)).toBe("nobody");
});

test("setting a key succeeds if Consul applied the write but answered with an error", async () => {
  answers = ({ method, body }) => {
    if (method !== "PUT") return undefined;
    store.set(KEY, body);
    return { status: 500, body: "rpc error" };
  };
  await kv.set(KEY, "nomad");
  expect(store.get(KEY)).toBe("nomad");
});

test("reading a key that ACLs hide is an error, not an absent key; that error and a denied write name the token to use", async () => {
  answers = () => ({ status: 404, headers: { "x-consul-results-filtered-by-acls": "true" } });
  await expect(kv.read(KEY)).rejects.toThrow(/gvfx\/traffic.*operator-consul-token/);
  answers = ({ method }) => (method === "PUT" ? { status: 403 } : undefined);
  await expect(kv.set(KEY, "nomad")).rejects.toThrow(/gvfx\/traffic.*operator-consul-token/);
});

test("a server that is down or has no leader is skipped", async () => {
  const unhealthy = await startDouble(() => ({ status: 500, body: "No cluster leader" }));
  expect(await new ConsulCluster(["http://127.0.0.1:1", unhealthy.url, consul.url], "token").read(KEY)).toEqual({
    value: "legacy",
    index: 11,
  });
  await expect(new ConsulCluster([unhealthy.url], "token").read(KEY)).rejects.toThrow(/500/);
  await unhealthy.close();
});

test("a healthy Consul service instance whose response has no Port field is listed with port 0", async () => {
  const instance = { Node: { Node: "n", Address: "127.0.0.1" }, Service: { ID: "s-1", Address: "" }, Checks: [] };
  answers = () => ({ body: [instance] });
  expect(await kv.serviceInstances("s", "s", { passing: true })).toMatchObject([{ Service: { ID: "s-1", Port: 0 } }]);
  expect(consul.requests[0].path).toBe("/v1/health/service/s?passing=true&consistent");
});
