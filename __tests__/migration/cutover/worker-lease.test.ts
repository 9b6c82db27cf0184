/** Tests how a cutover uses the lease, on the same Consul double as the lease commands' tests. */
import { connect } from "../../../scripts/systems/connect";
import { createCutoverLeaseClient } from "../../../migration/cutover/adapters/worker-lease";
import { createWorkerLeaseClients, buildLeaseCommandHints } from "../../../scripts/worker/lease-access";
import type { CutoverLeaseClient } from "../../../migration/cutover/clients";
import { CommandInterrupted } from "../../../scripts/command/errors";
import { ConsulDouble, OWNER, TOKEN } from "../../worker/support/consul-double";
import { environment as production } from "../../jobs/support/example-environment";

const signal = new AbortController().signal;

let consul: ConsulDouble;
let lease: CutoverLeaseClient;
beforeEach(async () => {
  consul = await new ConsulDouble().start();
  consul.set(OWNER, "nomad");
  lease = createCutoverLeaseClient(
    createWorkerLeaseClients(connect(production, { CONSUL_HTTP_TOKEN: TOKEN, CONSUL_HTTP_ADDR: consul.url }, () => ""))
      .sources,
    buildLeaseCommandHints(production),
  );
});
afterEach(() => consul.close());

test("the lease holder is reported as undefined for a free lease, 'nomad' if held while Nomad is the owner, and 'other' for an unknown session", async () => {
  expect(await lease.holder()).toBeUndefined();
  consul.take("somebody", "a hand-made session");
  expect(await lease.holder()).toBe("nomad");
  consul.set(OWNER, "nobody");
  expect(await lease.holder()).toBe("other");
});

test("setting the worker's owner to nobody returns only after Nomad's worker has released the lease", async () => {
  consul.take("nomads", "nomad");
  const taken = lease.giveToNobody(signal);
  setTimeout(() => consul.release(), 300);
  await taken;
  expect([consul.keys.get(OWNER)?.value, await lease.holder()]).toEqual(["nobody", undefined]);
});

test("a missing owner key is reported with how to create it", async () => {
  consul.keys.delete(OWNER);
  await expect(lease.giveToNobody(signal)).rejects.toThrow("npm run gvfx -- deploy cutover");
});

test("an interrupt while waiting for the lease's release throws CommandInterrupted, and leaves the owner key set to nobody", async () => {
  consul.take("nomads", "nomad");
  const stop = new AbortController();
  setTimeout(() => stop.abort(), 300);
  await expect(lease.giveToNobody(stop.signal)).rejects.toThrow(CommandInterrupted);
  expect(consul.keys.get(OWNER)?.value).toBe("nobody");
});

test("assigning the worker to legacy sets the owner key without waiting for the lease, and a concurrent change of that key is an error", async () => {
  await lease.assign("legacy");
  await lease.assign("legacy");
  expect(consul.keys.get(OWNER)?.value).toBe("legacy");
  const { sources } = createWorkerLeaseClients(
    connect(production, { CONSUL_HTTP_TOKEN: TOKEN, CONSUL_HTTP_ADDR: consul.url }, () => ""),
  );
  const raced = createCutoverLeaseClient(
    {
      ...sources,
      readKeys: () => sources.readKeys(),
      setOwner: () => {
        consul.set(OWNER, "nobody");
        return Promise.resolve(false);
      },
    },
    buildLeaseCommandHints(production),
  );
  await expect(raced.assign("nomad")).rejects.toThrow(/nobody.*npm run gvfx -- lease status$/);
});
