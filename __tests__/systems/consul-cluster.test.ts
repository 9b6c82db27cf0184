import { ConsulCluster } from "../../scripts/systems/consul/cluster";
import { startDouble, type Double, type DoubleAnswer, type SeenRequest } from "../health/doctor/doubles/server";

const KEY = "gvfx/traffic";
let value: string | undefined;
let index: number;
let answers: (request: SeenRequest) => DoubleAnswer | undefined;
let consul: Double;
let kv: ConsulCluster;

/** A double of Consul's KV API for one key. */
function answer(request: SeenRequest): DoubleAnswer {
  const planted = answers(request);
  if (planted) return planted;
  if (request.method === "GET")
    return value === undefined
      ? { status: 404 }
      : { body: [{ Value: Buffer.from(value).toString("base64"), ModifyIndex: index }] };
  const cas = Number(/cas=(\d+)/.exec(request.path)![1]);
  if (cas !== (value === undefined ? 0 : index)) return { body: "false" };
  value = request.body;
  index++;
  return { body: "true" };
}

beforeEach(async () => {
  [value, index, answers] = ["legacy", 7, () => undefined];
  consul = await startDouble(answer);
  kv = new ConsulCluster([consul.url], "token");
});
afterEach(() => consul.close());

const writes = () => consul.requests.filter(({ method }) => method === "PUT");

test("reads, sets by check-and-set, and skips a write that would change nothing", async () => {
  expect(await kv.read(KEY)).toEqual({ value: "legacy", index: 7 });
  await kv.set(KEY, "nomad");
  expect([value, writes().map(({ path }) => path)]).toEqual(["nomad", [`/v1/kv/${KEY}?cas=7`]]);
  await kv.set(KEY, "nomad");
  expect(writes()).toHaveLength(1);
  value = undefined;
  expect(await kv.read(KEY)).toBeUndefined();
  await kv.set(KEY, "legacy");
  expect(value).toBe("legacy");
});

test("planted: a value that another client sets at the same moment is not overwritten, and the error names it", async () => {
  answers = ({ method }) => {
    if (method === "PUT") [value, index] = ["nobody", 9];
    return undefined;
  };
  await expect(kv.set(KEY, "nomad")).rejects.toThrow(/gvfx\/traffic .*nobody .*nomad/);
  expect(value).toBe("nobody");
});

test("a response lost after the write is not a failure", async () => {
  answers = ({ method, body }) => {
    if (method !== "PUT") return undefined;
    [value, index] = [body, 8];
    return { status: 500, body: "rpc error" };
  };
  await kv.set(KEY, "nomad");
  expect(value).toBe("nomad");
});

test("a hidden key is not mistaken for an absent one; a refused write names the permission it needs", async () => {
  answers = () => ({ status: 404, headers: { "x-consul-results-filtered-by-acls": "true" } });
  await expect(kv.read(KEY)).rejects.toThrow(/gvfx\/traffic.*operator-consul-token/);
  answers = ({ method }) => (method === "PUT" ? { status: 403 } : undefined);
  await expect(kv.set(KEY, "nomad")).rejects.toThrow(/gvfx\/traffic.*operator-consul-token/);
});

test("a server that is down or has no leader is skipped", async () => {
  const ill = await startDouble(() => ({ status: 500, body: "No cluster leader" }));
  expect(await new ConsulCluster(["http://127.0.0.1:1", ill.url, consul.url], "token").read(KEY)).toEqual({
    value: "legacy",
    index: 7,
  });
  await expect(new ConsulCluster([ill.url], "token").read(KEY)).rejects.toThrow(/500/);
  await ill.close();
});

test("lists a passing service without a port, for which Consul omits the field", async () => {
  const instance = { Node: { Node: "n", Address: "127.0.0.1" }, Service: { ID: "s-1", Address: "" }, Checks: [] };
  answers = () => ({ body: [instance] });
  expect(await kv.serviceInstances("s", "s", { passing: true })).toMatchObject([{ Service: { ID: "s-1", Port: 0 } }]);
  expect(consul.requests[0].path).toBe("/v1/health/service/s?passing=true&consistent");
});
