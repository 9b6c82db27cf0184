/** The drill's Nomad client, against a server that records requests. */
import http from "node:http";
import type { AddressInfo } from "node:net";
import { NomadOperatorClient } from "../../scripts/systems/nomad/operator";
import { NODE } from "../systems/support/nomad-doubles";

interface ReceivedRequest {
  readonly line: string;
  readonly body: unknown;
}

describe("the drill's Nomad operator client", () => {
  const requested: ReceivedRequest[] = [];
  let answers: Record<string, { status?: number; body?: unknown }[]> = {};
  let server: http.Server;
  let operator: NomadOperatorClient;

  beforeAll(async () => {
    server = http.createServer((request, response) => {
      let text = "";
      request
        .on("data", (part) => (text += part))
        .on("end", () => {
          const line = `${request.method} ${request.url}`;
          requested.push({ line, body: text ? JSON.parse(text) : undefined });
          const queue = answers[line] ?? [];
          const { status = 200, body } = (queue.length > 1 ? queue.shift() : queue[0]) ?? {};
          response.writeHead(status).end(typeof body === "string" ? body : JSON.stringify(body ?? null));
        });
    });
    await new Promise<void>((done) => server.listen(0, "127.0.0.1", done));
    // Nothing listens at the first address, so the client uses the second.
    operator = new NomadOperatorClient({
      addresses: ["http://127.0.0.1:9", `http://127.0.0.1:${(server.address() as AddressInfo).port}`],
      namespace: "gvfx",
      token: "secret",
    });
  });
  beforeEach(() => {
    requested.length = 0;
    answers = {};
  });
  afterAll(() => new Promise((done) => server.close(done)));

  test("registers a job as it was read, but with its Stop flag cleared", async () => {
    answers["GET /v1/job/gvfx-worker?namespace=gvfx"] = [
      { body: { ID: "gvfx-worker", Name: "gvfx-worker", Stop: true, Priority: 90, TaskGroups: [] } },
    ];
    const job = (await operator.job("gvfx-worker"))!;
    await operator.register(job);
    expect(requested.at(-1)).toEqual({
      line: "PUT /v1/jobs?namespace=gvfx",
      body: { Job: { ID: "gvfx-worker", Name: "gvfx-worker", Stop: false, Priority: 90, TaskGroups: [] } },
    });
    answers["GET /v1/job/none?namespace=gvfx"] = [{ status: 404, body: "job not found" }];
    expect(await operator.job("none")).toBeUndefined();
    answers["DELETE /v1/job/none?purge=true&namespace=gvfx"] = [{ status: 404, body: "job not found" }];
    await operator.deregister("none", true);
  });

  test("when Nomad rejects a request, the error includes Nomad's message", async () => {
    answers["PUT /v1/job/gvfx-worker/scale?namespace=gvfx"] = [
      { status: 400, body: "group count was greater than scaling policy maximum: 2 > 1" },
    ];
    await expect(operator.scale("gvfx-worker", "worker", 2)).rejects.toMatchObject({
      status: 400,
      message: "group count was greater than scaling policy maximum: 2 > 1",
      explanation: "group count was greater than scaling policy maximum: 2 > 1",
    });
    expect(requested.at(-1)?.body).toMatchObject({ Count: 2, Target: { Group: "worker" } });
  });

  test.each(["No cluster leader", "rpc error: stream closed", "rpc error: EOF"])(
    "retries while there is no leader (%s)",
    async (body) => {
      answers["PUT /v1/allocation/a-1/stop?namespace=gvfx"] = [{ status: 500, body }, { body: { EvalID: "e" } }];
      await operator.stopAllocation("a-1");
      expect(requested).toHaveLength(2);
    },
  );

  test("drains nodes and sets their eligibility by name, and reports an unknown one", async () => {
    answers["GET /v1/nodes?stale&namespace=gvfx"] = [{ body: [NODE] }];
    await operator.drain("server-1");
    expect(requested.at(-1)).toEqual({
      line: "PUT /v1/node/n-1/drain?namespace=gvfx",
      body: { DrainSpec: { Deadline: 120_000_000_000, IgnoreSystemJobs: true }, MarkEligible: false },
    });
    await operator.open("server-1");
    expect(requested.at(-1)?.body).toEqual({ DrainSpec: null, MarkEligible: true });
    await operator.close("server-1");
    expect(requested.at(-1)).toEqual({
      line: "PUT /v1/node/n-1/eligibility?namespace=gvfx",
      body: { Eligibility: "ineligible" },
    });
    await expect(operator.drain("server-9")).rejects.toThrow(/ server-9; .* -- status$/);
  });

  test("makes drained or ineligible nodes eligible again, but only those among the given node names", async () => {
    const node = (name: string, change: object) => ({ ...NODE, ID: `id-${name}`, Name: name, ...change });
    answers["GET /v1/nodes?stale&namespace=gvfx"] = [
      {
        body: [
          node("server-1", { Drain: true }),
          node("server-2", { SchedulingEligibility: "ineligible" }),
          node("server-3", {}),
          node("foreign", { Drain: true }),
        ],
      },
    ];
    expect(await operator.restoreEligibility(["server-1", "server-2", "server-3"])).toEqual(["server-1", "server-2"]);
    expect(requested.filter(({ line }) => line.startsWith("PUT")).map(({ line }) => line)).toEqual([
      "PUT /v1/node/id-server-1/drain?namespace=gvfx",
      "PUT /v1/node/id-server-2/drain?namespace=gvfx",
    ]);
  });

  test("lists servers by machine name, and transfers leadership by Raft id", async () => {
    answers["GET /v1/operator/raft/configuration?namespace=gvfx"] = [
      {
        body: {
          Servers: [
            { ID: "r-1", Node: "server-1.global", Leader: false },
            { ID: "r-3", Node: "witness.global", Leader: true },
          ],
        },
      },
    ];
    expect(await operator.servers()).toEqual([
      { id: "r-1", name: "server-1", leader: false },
      { id: "r-3", name: "witness", leader: true },
    ]);
    await operator.transferLeadership("r-1");
    expect(requested.at(-1)?.line).toBe("PUT /v1/operator/raft/transfer-leadership?id=r-1&namespace=gvfx");
  });

  test("returns the status of a job's newest deployment, or undefined if it never had one", async () => {
    answers["GET /v1/job/a/deployment?namespace=gvfx"] = [{ body: { Status: "running", JobVersion: 3 } }];
    expect(await operator.deployment("a")).toBe("running");
    expect(await operator.deployment("b")).toBeUndefined();
  });
});
