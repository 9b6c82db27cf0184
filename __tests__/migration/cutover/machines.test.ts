import { loadEnvironment } from "../../../environments/load";
import { listExchangeHosts } from "../../../migration/cutover/adapters/exchange";
import { listWorkerProcessesOnMachines } from "../../../migration/cutover/adapters/machines";

const healthy = (name: string, lines: readonly string[]) => ({ name, run: () => Promise.resolve(lines) });

test("the search for running workers covers every machine, and reports an unreachable machine along with the others' results", async () => {
  const scripts: string[] = [];
  const seen = await listWorkerProcessesOnMachines({
    machines: [
      {
        name: "server-1",
        run: (script) => {
          scripts.push(script);
          return Promise.resolve(["process 1 0", "process 12 1", "worker 12 8a3f0000-1111 2"]);
        },
      },
      { name: "server-2", run: () => Promise.reject(new Error("nobody there")) },
      healthy("legacy", ["process 1 0"]),
    ],
    exchange: ["open-api.bingx.com"],
  });
  expect(seen).toEqual({
    seen: [{ side: "nomad", where: "server-1, allocation 8a3f0000", exchangeSockets: 2 }],
    hidden: ["server-2 (nobody there)"],
  });
  expect(scripts[0]).toContain("'open-api.bingx.com'");
});

test("a machine that returns an empty process list is reported as not inspected, not as having no worker", async () => {
  expect((await listWorkerProcessesOnMachines({ machines: [healthy("legacy", [])], exchange: [] })).hidden).toEqual([
    expect.stringMatching(/^legacy \(.*no processes/),
  ]);
});

test("the exchange's hosts are the app's defaults, or those configured for the worker", () => {
  expect(listExchangeHosts({})).toEqual(["open-api.bingx.com", "open-api-swap.bingx.com"]);
  expect(listExchangeHosts(loadEnvironment("lab").tuning.worker)).toEqual(["100.127.0.51"]);
});
