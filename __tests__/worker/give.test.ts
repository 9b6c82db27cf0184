import { connect } from "../../scripts/systems/connect";
import { kvPaths } from "../../contracts/kv";
import { Duration } from "../../contracts/units";
import { createWorkerLeaseClients, buildLeaseCommandHints } from "../../scripts/worker/lease-access";
import { LeaseConsulClient } from "../../scripts/worker/consul";
import { handOverWorker, type HandoverOptions } from "../../scripts/worker/handover";
import type { CutoverSide } from "../../scripts/systems/sides";
import { ConsulDouble, OWNER, TOKEN } from "./support/consul-double";
import { Operator } from "./support/operator";
import { environment as production } from "../jobs/support/example-environment";

const commands = buildLeaseCommandHints(production);

let consul: ConsulDouble;
beforeEach(async () => {
  consul = await new ConsulDouble().start();
  consul.set(OWNER, "legacy");
  consul.standby();
});
afterEach(() => consul.close());

/**
 * Gives the worker to a side, on a clock that advances only during waits. `script` maps a wait's number to an action.
 */
async function give(
  to: CutoverSide,
  script: Readonly<Record<number, () => void>> = {},
  options: Partial<HandoverOptions> = {},
) {
  const { sources } = createWorkerLeaseClients(
    connect(production, { CONSUL_HTTP_TOKEN: TOKEN, CONSUL_HTTP_ADDR: consul.url }, () => ""),
  );
  const said: string[] = [];
  let time = 0;
  let waits = 0;
  const result = await handOverWorker(sources, to, {
    commands,
    legacyWorkerStopped: true,
    timeout: Duration.seconds(3),
    say: (line) => void said.push(line),
    now: () => time,
    wait: async (step) => {
      time += step.milliseconds;
      script[(waits += 1)]?.();
    },
    ...options,
  });
  return { result, said };
}

const owner = (): string | undefined => consul.keys.get(OWNER)?.value;
const writes = () => consul.requests.filter(({ path }) => path.startsWith("/v1/kv/"));
/** Makes Nomad's worker take the lease and report that. */
const nomadTakes = (): void => {
  consul.take("nomads", "nomad");
  consul.says("active", "nomads");
};

test("giving a free lease to Nomad sets the owner by check-and-set, waits until it is acquired, and reports the time", async () => {
  const index = consul.keys.get(OWNER)!.modified;
  const { result, said } = await give("nomad", { 4: nomadTakes });
  expect(result).toMatchObject({ outcome: "given", changed: true, from: "legacy", tookMs: 1_000 });
  expect(owner()).toBe("nomad");
  expect(writes().map(({ method, path, body }) => [method, path, body])).toEqual([
    ["PUT", `/v1/kv/${OWNER}?cas=${index}`, "nomad"],
  ]);
  expect(said).toContain(`${OWNER}: legacy -> nomad`);
});

test("giving the worker from Nomad to legacy reports how long Nomad's worker took to release the lease", async () => {
  consul.set(OWNER, "nomad");
  nomadTakes();
  const { result } = await give("legacy", {
    2: () => {
      consul.release();
      consul.says("standby", null, "the owner is legacy");
    },
    6: () => consul.take("legacys", "legacy"),
  });
  expect(result).toMatchObject({ outcome: "given", from: "nomad", tookMs: 1_500, releasedAfterMs: 500 });
});

test("the handover's timeout and reported duration start when the owner key changes, not while the legacy host is being checked", async () => {
  let time = 0;
  const { result } = await give(
    "nomad",
    {},
    {
      now: () => time,
      seeUnleased: async () => {
        time += 10_000;
        return [];
      },
      wait: async () => {
        time += 250;
        nomadTakes();
      },
    },
  );
  expect(result).toMatchObject({ outcome: "given", tookMs: 250 });
});

test("a handover to legacy times out, instead of succeeding, while Nomad's worker still holds the lease", async () => {
  consul.set(OWNER, "nomad");
  nomadTakes();
  const { result } = await give("legacy");
  expect(result).toMatchObject({
    outcome: "not-taken",
    changed: true,
    from: "nomad",
    waitedMs: 3_000,
    status: { verdict: "handing-over" },
  });
});

test("giving the worker to the side that already owns it writes nothing to Consul", async () => {
  consul.set(OWNER, "nomad");
  nomadTakes();
  expect((await give("nomad")).result.outcome).toBe("already");
  expect(writes()).toEqual([]);
});

test("a handover that is repeated after an interrupt waits for the lease to be acquired, without writing the owner key again", async () => {
  const stop = new AbortController();
  const first = await give("nomad", { 1: () => stop.abort() }, { signal: stop.signal });
  expect(first.result).toMatchObject({ outcome: "interrupted", changed: true });
  const second = await give("nomad", { 2: nomadTakes });
  expect(second.result).toMatchObject({ outcome: "given", changed: false, tookMs: 500 });
  expect(writes()).toHaveLength(1);
});

test("a handover that is interrupted before it starts leaves the owner key unchanged", async () => {
  const { result } = await give("nomad", {}, { signal: AbortSignal.abort() });
  expect(result).toMatchObject({ outcome: "interrupted", changed: false });
  expect(owner()).toBe("legacy");
});

test("a handover succeeds if the owner key changed and changed back before the lease holder noticed, so it kept the lease", async () => {
  consul.set(OWNER, "nomad");
  nomadTakes();
  consul.set(OWNER, "legacy");
  const { result } = await give("nomad");
  expect(result).toMatchObject({ outcome: "given", changed: true, releasedAfterMs: undefined });
});

test("a handover is refused if another client changes the owner key at the same time, and that client's value is kept", async () => {
  consul.onRequest = ({ path }) => {
    if (path.includes("?cas=") && owner() === "legacy") consul.set(OWNER, "nobody");
  };
  const { result } = await give("nomad");
  expect(result).toEqual({ outcome: "refused", why: "changed-meanwhile", found: "nobody" });
  expect(owner()).toBe("nobody");
});

test("a handover reports that another client changed the owner key while it waited for the lease to be acquired", async () => {
  const { result } = await give("nomad", { 2: () => consul.set(OWNER, "nobody") });
  expect(result).toEqual({ outcome: "taken-back", from: "legacy", found: "nobody" });
});

test("a handover is refused if the owner key is missing from Consul, and does not create the key", async () => {
  consul.keys.delete(OWNER);
  const { result } = await give("nomad");
  expect(result).toMatchObject({ outcome: "refused", why: "no-key" });
  expect(consul.keys.has(OWNER)).toBe(false);
});

test("the handover waits through a Consul leader election", async () => {
  const { result } = await give("nomad", {
    1: () => void (consul.failure = 500),
    4: () => {
      consul.failure = undefined;
      nomadTakes();
    },
  });
  expect(result).toMatchObject({ outcome: "given", tookMs: 1_000 });
});

test("if Consul keeps failing after the owner key was changed, the handover times out and reports Consul's last error", async () => {
  const { result } = await give("nomad", { 1: () => void (consul.failure = 500) });
  expect(result).toMatchObject({
    outcome: "not-taken",
    changed: true,
    status: undefined,
    lastError: { name: "UnexpectedResponse", status: 500 },
  });
});

test("if the write of the owner key gets no response, the handover continues only if reading the key shows that the write was applied", async () => {
  const { sources } = createWorkerLeaseClients(
    connect(production, { CONSUL_HTTP_TOKEN: TOKEN, CONSUL_HTTP_ADDR: consul.url }, () => ""),
  );
  const lost = {
    ...sources,
    setOwner: async (to: CutoverSide | "nobody", index: number) => {
      await sources.setOwner(to, index);
      throw new Error("no answer");
    },
  };
  const result = await handOverWorker(lost, "nomad", {
    commands,
    legacyWorkerStopped: true,
    now: () => 0,
    wait: async () => nomadTakes(),
  });
  expect(result).toMatchObject({ outcome: "given", changed: true });
  const before = {
    ...sources,
    setOwner: async () => {
      throw new Error("no answer");
    },
  };
  consul.release();
  await expect(handOverWorker(before, "legacy", { commands, legacyWorkerStopped: false })).rejects.toThrow("no answer");
});

test("a Consul server without a leader is skipped both when reading and when writing the owner key", async () => {
  const cutOff = await new ConsulDouble().start();
  cutOff.failure = 500;
  const sources = new LeaseConsulClient([cutOff.url, consul.url], TOKEN, kvPaths("gvfx"));
  const { owner: seen } = await sources.readKeys();
  expect(await sources.setOwner("nomad", seen!.index)).toBe(true);
  expect(owner()).toBe("nomad");
  await cutOff.close();
});

describe("the `lease give` command", () => {
  let operator: Operator;
  beforeEach(async () => (operator = await new Operator().start()));
  afterEach(() => operator.stop());
  /** Runs `happens` on every read of the keys, once the owner is `owner`. */
  const onceOwner = (owner: string, happens: (of: ConsulDouble) => void): void => {
    const { consul: of } = operator;
    of.onRequest = ({ path }) => void (path.includes("txn") && operator.owner === owner && happens(of));
  };
  const takes = (of: ConsulDouble): void => {
    if (of.sessions.has("nomads")) return;
    of.take("nomads", "nomad");
    of.says("active", "nomads");
  };

  test("exits 0 when it gives the worker to Nomad, and when Nomad already owns the worker", async () => {
    onceOwner("nomad", takes);
    expect(await operator.reads("to nomad", "nomad", "--legacy-worker-stopped")).toBe(0);
    expect(await operator.reads("it has it already", "nomad")).toBe(0);
  });

  test("with legacy as the target, says when Nomad released the lease, and that a worker without a lease needs a manual start", async () => {
    operator.consul.set(OWNER, "nomad");
    takes(operator.consul);
    let polls = 0;
    onceOwner("legacy", (of) => {
      polls += 1;
      if (polls === 2) of.release();
      if (polls === 3) of.take("legacys", "legacy on desk");
    });
    expect(await operator.reads("", "legacy")).toBe(0);
  });

  test("waits for the lease to be acquired if the owner key already names Nomad, then exits 0", async () => {
    operator.consul.set(OWNER, "nomad");
    let polls = 0;
    onceOwner("nomad", (of) => void (++polls === 3 && takes(of)));
    expect(await operator.reads("the owner is nomad already", "nomad")).toBe(0);
  });

  test.each<[string, number, (of: ConsulDouble) => void]>([
    ["somebody takes it back", 1, (of) => of.set(OWNER, "nobody")],
    ["interrupted", 130, () => void process.emit("SIGINT")],
  ])(
    "exits with a failure status if this happens while it waits for the worker handover: %s",
    async (scene, status, happens) => {
      onceOwner("nomad", happens);
      expect(await operator.reads(scene, "nomad", "--legacy-worker-stopped")).toBe(status);
    },
  );

  test("exits 1 when another client changes the owner at the same moment", async () => {
    const { consul: of } = operator;
    of.onRequest = ({ path }) => void (path.includes(`${OWNER}?cas=`) && of.set(OWNER, "nobody"));
    expect(await operator.reads("changed by somebody else", "nomad", "--legacy-worker-stopped")).toBe(1);
  });

  test("exits 1 when the owner key is missing", async () => {
    operator.consul.keys.delete(OWNER);
    expect(await operator.reads("no owner key", "nomad")).toBe(1);
  });

  test("exits 1 when the new owner does not acquire the lease in time", async () => {
    const args = ["nomad", "--legacy-worker-stopped", "--timeout", "1ms"];
    expect(await operator.reads("not taken in time", ...args)).toBe(1);
    expect(JSON.parse((await operator.gives(...args, "--json")).said)).toMatchObject({
      outcome: "not-taken",
      to: "nomad",
      changed: false,
      status: { verdict: "nobody" },
    });
  });

  test("exits 1 at the timeout if Consul keeps failing after the owner key was changed", async () => {
    const { consul: of } = operator;
    of.onRequest = ({ path }) => (of.failure = path.includes("txn") && operator.owner === "nomad" ? 500 : undefined);
    const args = ["nomad", "--legacy-worker-stopped", "--timeout", "1ms"];
    expect(await operator.reads("Consul stays away", ...args)).toBe(1);
  });

  test("exits 2 when Consul is unreachable, and changes nothing", async () => {
    operator.consul.failure = 500;
    expect((await operator.gives("nomad")).code).toBe(2);
    expect(operator.owner).toBe("legacy");
  });
});
