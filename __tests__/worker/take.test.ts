import { connect } from "../../scripts/systems/connect";
import { Duration } from "../../contracts/units";
import { createWorkerLeaseClients } from "../../scripts/worker/lease-access";
import type { LeaseStateApi } from "../../scripts/worker/sources";
import { revokeWorkerOwnership, type RevokeOwnershipOptions } from "../../migration/cutover/revoke-ownership";
import { ConsulDouble, OWNER, TOKEN } from "./support/consul-double";
import { environment as production } from "../jobs/support/example-environment";

let consul: ConsulDouble;
let sources: LeaseStateApi;
beforeEach(async () => {
  consul = await new ConsulDouble().start();
  consul.set(OWNER, "nomad");
  ({ sources } = createWorkerLeaseClients(
    connect(production, { CONSUL_HTTP_TOKEN: TOKEN, CONSUL_HTTP_ADDR: consul.url }, () => ""),
  ));
});
afterEach(() => consul.close());

const owner = (): string | undefined => consul.keys.get(OWNER)?.value;

/** Takes the worker away, on a clock that advances only during waits. `script` maps a wait's number to an action. */
function take(script: Readonly<Record<number, () => void>> = {}, options: Partial<RevokeOwnershipOptions> = {}) {
  let time = 0;
  let waits = 0;
  return revokeWorkerOwnership(sources, {
    timeout: Duration.seconds(3),
    now: () => time,
    wait: async (step) => {
      time += step.milliseconds;
      script[(waits += 1)]?.();
    },
    ...options,
  });
}

test("revoking the worker's ownership sets the owner key to nobody, and returns once the lease is released", async () => {
  consul.take("nomads", "nomad");
  expect(await take({ 4: () => consul.release() })).toEqual({
    outcome: "taken",
    changed: true,
    from: "nomad",
    tookMs: 1_000,
  });
  expect(owner()).toBe("nobody");
});

test("revoking the worker's ownership a second time changes nothing", async () => {
  await take();
  const index = consul.keys.get(OWNER)!.modified;
  expect(await take()).toEqual({ outcome: "taken", changed: false, from: "nobody", tookMs: 0 });
  expect(consul.keys.get(OWNER)!.modified).toBe(index);
});

test("revoking the worker's ownership reports 'still-held' if the lease is not released before the timeout", async () => {
  consul.take("nomads", "nomad");
  expect(await take()).toEqual({
    outcome: "still-held",
    changed: true,
    from: "nomad",
    waitedMs: 3_000,
    lastError: undefined,
  });
});

test("revoking the worker's ownership overwrites a concurrent write of the owner key, and reports a write made afterwards", async () => {
  let first = true;
  const raced = {
    ...sources,
    readKeys: () => sources.readKeys(),
    setOwner: (to: "nobody" | "legacy" | "nomad", index: number) => {
      if (first) consul.set(OWNER, "legacy");
      first = false;
      return sources.setOwner(to, index);
    },
  };
  expect(await revokeWorkerOwnership(raced, { now: () => 0, wait: async () => undefined })).toMatchObject({
    outcome: "taken",
    from: "nomad",
  });
  expect(owner()).toBe("nobody");
  consul.set(OWNER, "nomad");
  consul.take("nomads", "nomad");
  expect(await take({ 2: () => consul.set(OWNER, "legacy") })).toEqual({ outcome: "set-again", found: "legacy" });
});

test("revoking the worker's ownership reports an interrupt or a missing owner key as its outcome", async () => {
  expect(await take({}, { signal: AbortSignal.abort() })).toEqual({ outcome: "interrupted", changed: false });
  expect(owner()).toBe("nomad");
  consul.keys.delete(OWNER);
  expect(await take()).toEqual({ outcome: "no-key" });
});
