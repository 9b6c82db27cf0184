import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { parseEnvironment } from "../../environments/parse";
import { requireNoAppJobsInOtherNamespaces } from "../../scripts/systems/existing-app-jobs";
import { colocated } from "../environments/support/colocated";

const env = parseEnvironment("colocated", colocated);

/** Checks against a double of Nomad's job list. @param jobs as `namespace/id status` */
async function check(jobs: readonly string[], status: number = 200): Promise<void> {
  const listed = jobs.map((job) => {
    const [, Namespace, ID, Status] = /^(.*?)\/(.*) (.*)$/.exec(job)!;
    return { Namespace, ID, Status };
  });
  const server = createServer((request, response) =>
    response.writeHead(status).end(JSON.stringify(request.url === "/v1/jobs?namespace=*" ? listed : [])),
  ).listen(0, "127.0.0.1");
  await once(server, "listening");
  const addresses = [`http://127.0.0.1:${(server.address() as AddressInfo).port}`];
  try {
    await requireNoAppJobsInOtherNamespaces(env, { addresses, namespace: "gvfx", token: "token" });
  } finally {
    server.close().closeAllConnections();
  }
}

test("the check for an existing app installation fails if the app's jobs run in a Nomad namespace other than the platform's", async () => {
  await expect(
    check(["default/gvfx-worker running", "x/gvfx-binance-backfill/dispatch-1 pending"]),
  ).rejects.toMatchObject({
    options: { problems: ["default/gvfx-worker", "x/gvfx-binance-backfill/dispatch-1"] },
  });
});

test("the check for an existing app installation accepts the platform's own worker, a stopped worker elsewhere and unrelated jobs", async () => {
  await expect(
    check(["gvfx/gvfx-worker running", "default/gvfx-worker dead", "default/gvfx-workers-report running"]),
  ).resolves.toBeUndefined();
});

test("the check for an existing app installation fails if Nomad refuses to list the jobs", async () => {
  await expect(check([], 403)).rejects.toThrow(/403/);
});
