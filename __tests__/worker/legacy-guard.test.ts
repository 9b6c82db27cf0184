/** A hand-started legacy worker does not use the lease, so the worker must not be given to Nomad while it runs. */
import { connect } from "../../scripts/systems/connect";
import { Duration } from "../../contracts/units";
import { loadEnvironment } from "../../environments/load";
import { createWorkerLeaseClients, buildLeaseCommandHints } from "../../scripts/worker/lease-access";
import type { CutoverSide } from "../../scripts/systems/sides";
import { ConsulDouble, OWNER, TOKEN } from "./support/consul-double";
import { loadGive } from "./support/give-source";
import { Operator } from "./support/operator";
import { environment as production } from "../jobs/support/example-environment";

const commands = buildLeaseCommandHints(production);
const giveAsItIs = loadGive();

let consul: ConsulDouble;
/** Whether legacy's worker runs, as set by the test. Nomad's worker runs while it holds the lease. */
let legacyRuns: boolean;
beforeEach(async () => {
  consul = await new ConsulDouble().start();
  consul.set(OWNER, "legacy");
  consul.standby();
  legacyRuns = false;
});
afterEach(() => consul.close());

const owner = (): string | undefined => consul.keys.get(OWNER)?.value;
const written = (): number => consul.requests.filter(({ path }) => path.startsWith("/v1/kv/")).length;
const nomadRuns = (): boolean => consul.states[0].phase === "active";

/**
 * Simulates the owner check that Nomad's worker makes every second. Called at each wait. A previous holder releases the
 * lease first.
 */
function check(): void {
  const entry = consul.keys.get("gvfx/worker-lease");
  if (owner() !== "nomad" || nomadRuns()) return;
  if (entry?.session !== undefined) {
    consul.release();
    legacyRuns = false;
    return;
  }
  consul.take("nomads", "nomad on server-1 (allocation 0f0e0d0c)");
  consul.says("active", "nomads");
}

async function give(to: CutoverSide, legacyWorkerStopped: boolean, giveWorker = giveAsItIs, signal?: AbortSignal) {
  const { sources } = createWorkerLeaseClients(
    connect(production, { CONSUL_HTTP_TOKEN: TOKEN, CONSUL_HTTP_ADDR: consul.url }, () => ""),
  );
  let time = 0;
  const result = await giveWorker(sources, to, {
    commands,
    legacyWorkerStopped,
    signal,
    timeout: Duration.seconds(3),
    now: () => time,
    wait: async (step) => {
      time += step.milliseconds;
      check();
    },
  });
  return { result };
}

/** Returns whether both workers run after a give to Nomad with owner legacy, a free lease and a hand-started worker. */
async function bothTrade(giveWorker: typeof giveAsItIs): Promise<boolean> {
  legacyRuns = true;
  await give("nomad", false, giveWorker);
  return legacyRuns && nomadRuns();
}

test("giving the worker to Nomad is refused while a manually started legacy worker may be running, so Nomad's worker never starts", async () => {
  expect(await bothTrade(giveAsItIs)).toBe(false);
  expect([owner(), written()]).toEqual(["legacy", 0]);
});

test.each([
  ["the guard dropped", "!options.legacyWorkerStopped && !isLeaseHeldByLegacyWorker(found)", "false"],
  ["the statement taken as made", "!options.legacyWorkerStopped", "false"],
  ["a free lease taken for legacy's", "!isLeaseHeldByLegacyWorker(found)", "found.holder !== undefined"],
])(
  "a deliberately broken handover (%s) lets the legacy worker and Nomad's worker run at the same time",
  async (_what, text, by) => {
    expect(await bothTrade(loadGive({ text, by }))).toBe(true);
  },
);

test.each<[string, () => void]>([
  ["nobody owns it after a roll-back, and the lease is free", () => consul.set(OWNER, "nobody")],
  ["the owner is a word that neither side goes by", () => consul.set(OWNER, "somebody")],
  [
    "Nomad's worker still has the lease that it held before legacy was given it",
    () => {
      consul.set(OWNER, "nomad");
      consul.take("nomads", "nomad on server-1 (allocation 0f0e0d0c)");
      consul.says("draining", "nomads");
      consul.set(OWNER, "legacy");
    },
  ],
  [
    "the lease's holder does not say who it is",
    () => {
      consul.take("whose");
      consul.set(OWNER, "legacy");
    },
  ],
])("without --legacy-worker-stopped, giving the worker to Nomad is refused when %s", async (_what, arrange) => {
  arrange();
  const before = owner();
  expect((await give("nomad", false)).result).toMatchObject({
    outcome: "refused",
    why: "legacy-unproven",
    found: before,
  });
  expect([owner(), written()]).toEqual([before, 0]);
});

test.each<[string, () => void]>([
  ["it acquired the lease while the owner key had its current value, legacy", () => consul.take("legacys")],
  [
    "the lease's value names legacy as the holder, although the owner key has changed since",
    () => {
      consul.take("legacys", "legacy on server-1 (PID 4711 of app-1)");
      consul.set(OWNER, "nobody");
    },
  ],
])(
  "giving the worker to Nomad needs no --legacy-worker-stopped if the legacy worker holds the lease: %s",
  async (_what, arrange) => {
    arrange();
    legacyRuns = true;
    expect((await give("nomad", false)).result).toMatchObject({ outcome: "given", changed: true });
    expect([legacyRuns, nomadRuns()]).toEqual([false, true]);
  },
);

test("the worker is given to Nomad when the operator states that legacy's worker is stopped", async () => {
  expect((await give("nomad", true)).result).toMatchObject({ outcome: "given", changed: true, from: "legacy" });
});

test("a handover that was interrupted after the owner changed can be repeated without --legacy-worker-stopped", async () => {
  const stop = new AbortController();
  consul.onRequest = ({ path }) => void (path.includes("?cas=") && stop.abort());
  expect((await give("nomad", true, giveAsItIs, stop.signal)).result).toMatchObject({
    outcome: "interrupted",
    changed: true,
  });
  expect((await give("nomad", false)).result).toMatchObject({ outcome: "given", changed: false });
});

test("giving the worker to legacy needs no --legacy-worker-stopped, because Nomad's worker always uses the lease", async () => {
  consul.set(OWNER, "nomad");
  consul.take("nomads", "nomad on server-1 (allocation 0f0e0d0c)");
  consul.says("active", "nomads");
  expect((await give("legacy", false)).result).toMatchObject({ outcome: "not-taken", changed: true });
});

test("in the lab, the suggested command for listing legacy workers runs on the lab's legacy machine", () => {
  expect(buildLeaseCommandHints(loadEnvironment("lab")).listLegacyWorkers).toMatch(
    /^npm run gvfx -- lab exec legacy -- sh -c 'ps -ww -o pid,args -p "\$\(cat \/home\/trader\/tv-goldviewfx\/\.pids\/backend-jobs\.pid\)" 2>\/dev\/null; /,
  );
});

test("without proof that the legacy worker is stopped, the handover command refuses and explains why, as text and as JSON", async () => {
  const operator = await new Operator().start();
  expect(await operator.reads("nothing shows whether a legacy worker runs", "nomad")).toBe(1);
  expect(JSON.parse((await operator.gives("nomad", "--json")).said)).toMatchObject({
    environment: "production",
    to: "nomad",
    outcome: "refused",
    why: "legacy-unproven",
    found: "legacy",
    status: { verdict: "nobody" },
  });
  expect(operator.owner).toBe("legacy");
  await operator.stop();
});

describe("the guard in legacy's checkout", () => {
  let operator: Operator;
  beforeEach(async () => (operator = await new Operator().start()));
  afterEach(() => operator.stop());
  const BRIEFLY = ["--timeout", "1s"];

  test("is installed before Nomad becomes the owner, and not by a refused handover", async () => {
    await operator.gives("nomad", ...BRIEFLY);
    expect(operator.guardCalls).toEqual([]);
    await operator.gives("nomad", "--legacy-worker-stopped", ...BRIEFLY);
    expect([operator.guardCalls, operator.owner]).toEqual([["install under legacy"], "nomad"]);
  });

  test("is removed only once Nomad's worker has released the lease", async () => {
    operator.consul.set(OWNER, "nomad");
    operator.consul.take("nomads", "nomad on server-1 (allocation 0f0e0d0c)");
    operator.consul.says("active", "nomads");
    await operator.gives("legacy", ...BRIEFLY);
    expect([operator.guardCalls, operator.owner]).toEqual([[], "legacy"]);
    operator.consul.release();
    await operator.gives("legacy", ...BRIEFLY);
    expect(operator.guardCalls).toEqual(["remove under legacy"]);
  });

  test("does not block a handover while the legacy host is down, which is reported also with --json", async () => {
    operator.guardError = new Error("no route");
    const { said } = await operator.gives("nomad", "--legacy-worker-stopped", "--json", ...BRIEFLY);
    expect([said, operator.owner]).toEqual([expect.stringMatching(/no route.*lease give nomad/), "nomad"]);
  });
});
