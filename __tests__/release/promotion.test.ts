/** A rollback's early promotion. Nomad and Consul are doubles; the lab's release test runs it on the real ones. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { JOBS } from "../../contracts/services";
import { withEarlyPromotion, type PromotionClients } from "../../scripts/release/promotion";

interface Scene {
  /** Whether the canary's check passes at this time. */
  passes(ms: number): boolean;
  /** When the rollback's deployment replaces the faulty release's, which is still running. */
  registeredAt?: number;
  refuses?: boolean;
}

/** Runs an apply of ten simulated seconds. */
async function apply({ passes, registeredAt = 1, refuses }: Scene) {
  let now = 0;
  const marked: { deployment: string; ids: readonly string[]; at: number }[] = [];
  const warnings: string[] = [];
  const version = () => (now < registeredAt ? 1 : 2);
  const allocation = (ID: string, JobVersion: number, Healthy?: boolean) => ({
    ...{ ID, JobVersion, DesiredStatus: "run", ClientStatus: "running" },
    DeploymentStatus: { Healthy },
  });
  const clients = {
    nomad: {
      latestDeployment: async (job: string) =>
        job === JOBS.api ? { ID: `deployment-${version()}`, JobVersion: version(), Status: "running" } : undefined,
      allocations: async () => [
        allocation("faulty", 1),
        ...(version() === 2
          ? [allocation("restored", 2, marked.length > 0 || undefined), allocation("dead", 2, false)]
          : []),
      ],
      async markHealthy(deployment: string, ids: readonly string[]) {
        if (refuses) throw new Error("Permission denied");
        marked.push({ deployment, ids, at: now });
      },
    },
    consul: {
      serviceInstances: async () =>
        ["faulty", "dead", ...(passes(now) ? ["restored"] : [])].map((ID) => ({ Service: { ID } })),
    },
  } as unknown as PromotionClients;
  const clock = { now: () => now, wait: (_: number, signal?: AbortSignal) => nextTurn(undefined, { signal }) };
  await withEarlyPromotion({ connect: () => clients, warn: (text) => warnings.push(text), clock }, async () => {
    for (; now < 10_000; now += 250) await nextTurn();
  });
  return { marked, warnings };
}

test.each<[string, Scene, number]>([
  ["its check has passed for two seconds", { passes: (ms) => ms >= 1_000 }, 3_000],
  ["its check has passed for two seconds without a break", { passes: (ms) => ms < 1_000 || ms >= 2_000 }, 4_000],
  ["the faulty release's deployment has been replaced", { passes: () => true, registeredAt: 5_000 }, 7_000],
])("only the restored replica is marked healthy, once %s", async (_, scene, at) => {
  const { marked, warnings } = await apply(scene);
  expect({ marked, warnings }).toMatchObject({
    marked: [{ deployment: "deployment-2", ids: ["restored"] }],
    warnings: [],
  });
  expect(marked[0].at - at).toBeGreaterThanOrEqual(0);
  expect(marked[0].at - at).toBeLessThanOrEqual(250);
});

test("a replica whose check never passes is left to Nomad", async () => {
  expect(await apply({ passes: () => false })).toEqual({ marked: [], warnings: [] });
});

test("a refusal gives one warning, and the apply ends", async () => {
  const { warnings } = await apply({ passes: () => true, refuses: true });
  expect(warnings).toEqual([expect.stringContaining("Permission denied")]);
});

test("a missing token does not prevent the apply", async () => {
  const events: string[] = [];
  const connect = () => {
    throw new Error("NOMAD_TOKEN is not set");
  };
  await withEarlyPromotion({ connect, warn: (text) => events.push(text) }, async () => void events.push("applied"));
  expect(events).toEqual([expect.stringContaining("NOMAD_TOKEN"), "applied"]);
});
