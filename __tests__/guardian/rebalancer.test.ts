/** Tests that the number of rebalancing moves is limited, wherever Nomad places the replacement allocation. */
import { ReplicaRebalancer } from "../../runtime/guardian/rebalancer";
import { double, NomadServiceJob } from "./support/doubles";

const HOUR = 3_600_000;

test.each([
  ["is pending, then runs on the same node", { ClientStatus: "pending" }],
  ["starts on the other node, then comes back", { NodeID: "server-1" }],
])(
  "the rebalancer moves at most three replicas an hour when the replacement allocation %s",
  async (_title, atFirst) => {
    const nomad = new NomadServiceJob();
    const place = nomad.place.bind(nomad);
    nomad.allocations = [];
    place(["server-2", "server-2"]);
    let [now, placedAt] = [0, 0];
    nomad.place = () => {
      place(["server-2"]);
      Object.assign(nomad.allocations.at(-1)!, atFirst);
      placedAt = now;
    };
    const server = await double(nomad.answer);
    const spread = new ReplicaRebalancer(
      { ids: ["gvfx-api"], checkIntervalMs: 5_000, settledMs: 15_000, longestPauseMs: HOUR, namespace: "gvfx" },
      { address: server.url, token: "t" },
      { now: () => now, steadyNow: () => now, log: () => undefined },
      async () => false,
    );
    const movesUntil = async (end: number): Promise<number> => {
      for (; now < end; now += 30_000) {
        await spread.check();
        if (now > placedAt) Object.assign(nomad.allocations.at(-1)!, { ClientStatus: "running", NodeID: "server-2" });
      }
      return nomad.actions.length;
    };
    try {
      expect([await movesUntil(HOUR), await movesUntil(HOUR + 60_000)]).toEqual([3, 4]);
    } finally {
      await server.close();
    }
  },
  60_000,
);

test("after each of five node losses in an hour, the rebalancer moves a replica to the returned node without backoff", async () => {
  const nomad = new NomadServiceJob();
  const server = await double(nomad.answer);
  let now = 0;
  const spread = new ReplicaRebalancer(
    { ids: ["gvfx-api"], checkIntervalMs: 5_000, settledMs: 15_000, longestPauseMs: HOUR, namespace: "gvfx" },
    { address: server.url, token: "t" },
    { now: () => now, steadyNow: () => now, log: () => undefined },
    async () => false,
  );
  try {
    for (let loss = 1; loss <= 5; loss++) {
      nomad.allocations = [];
      nomad.place(["server-2", "server-2"]);
      Object.assign(nomad.nodes[0], { ModifyIndex: loss });
      for (let check = 0; check < 2; check++, now += 15_000) await spread.check();
      expect(nomad.actions).toHaveLength(loss);
    }
  } finally {
    await server.close();
  }
});
