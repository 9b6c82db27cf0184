/**
 * Stopping an allocation, against a double of Nomad 2.0.5: it replaces that of a system job only at a later evaluation.
 */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { JOBS } from "../../../contracts/services";
import { createJobRestarter } from "../../../scripts/keys/secrets/restarter";
import type { Connection } from "../../../scripts/systems/connection";
import { environment } from "../../jobs/support/example-environment";

test.each([
  [JOBS.backupStream, ["/v1/allocation/a-1/stop", `/v1/job/${JOBS.backupStream}/evaluate`]],
  [JOBS.convex, ["/v1/allocation/a-1/stop"]],
])(
  "to stop an allocation of %s, the job restarter sends write requests to the Nomad API paths %j",
  async (job, expected) => {
    const writes: string[] = [];
    const server = createServer(({ method, url }, response) => {
      if (method !== "GET") writes.push(url!.split("?")[0]);
      const allocation = {
        ID: "a-1",
        JobID: job,
        JobVersion: 0,
        TaskGroup: "group",
        NodeID: "node-2",
        NodeName: "server-2",
        JobType: job === JOBS.backupStream ? "system" : "service",
        CreateIndex: 1,
        CreateTime: 1,
        ModifyTime: 1,
        ClientStatus: "running",
        DesiredStatus: writes.length > 0 ? "stop" : "run",
      };
      response.end(JSON.stringify(method === "GET" ? [allocation] : { EvalID: "e-1" }));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const endpoint = {
      addresses: [`http://127.0.0.1:${(server.address() as AddressInfo).port}`],
      token: "token",
      transport: {},
    };
    const connection = { env: environment, nomad: () => ({ ...endpoint, namespace: "gvfx" }), consul: () => endpoint };
    try {
      await createJobRestarter(connection as unknown as Connection).stop("a-1");
    } finally {
      server.closeAllConnections();
      server.close();
    }
    expect(writes).toEqual(expected);
  },
);
