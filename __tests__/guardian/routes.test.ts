/** No route of the platform's own programs changes anything without a credential. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { haproxyConfig } from "../../constructs/gateway/haproxy";
import { metricsJob } from "../../constructs/metrics/job";
import { environment, pinned } from "../jobs/support/example-environment";

const ROOT = join(__dirname, "../..");

/** Before you add a server, check that each of its routes only reads, or needs a credential. */
const SERVERS = {
  "constructs/jobs/binance.ts": "answers ok",
  "runtime/app-preload/main.ts": "adds a report to the API's own routes",
  "runtime/guardian/server.ts": "needs a token for everything but a read",
  "runtime/job-runner/main.ts": "serves a report",
  "runtime/worker-lease/status-server.ts": "serves its state and metrics",
};

test("every server in the programs that run on the nodes has been reviewed", () => {
  const files = ["constructs", "runtime"]
    .flatMap((folder) => readdirSync(join(ROOT, folder), { recursive: true }).map((file) => `${folder}/${file}`))
    .filter((file) => /(?<!\.d)\.(ts|sh)$/.test(file));
  const servers = files.filter((file) =>
    /createServer|Bun\.(serve|listen)/.test(readFileSync(join(ROOT, file), "utf8")),
  );
  expect(servers.sort()).toEqual(Object.keys(SERVERS));
});

test("Prometheus has no flag that enables a route which writes, such as the admin API or a receiver", () => {
  const { args } = metricsJob(environment, pinned).group.tasks.find(({ name }) => name === "prometheus")!;
  expect(args!.filter((flag) => flag.includes("enable"))).toEqual([]);
});

test("the gateway accepts admin commands only inside its own container", () => {
  expect(haproxyConfig(environment).match(/^ *stats .*/gm)).toEqual([expect.stringContaining("ipv4@127.0.0.1:")]);
});
