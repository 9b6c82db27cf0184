/** Tests that the lease is neither acquired nor kept from a public address that is not on the API key's allowlist. */
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { install } from "@sinonjs/fake-timers";
import type { ProtocolEventWithoutTimestamp } from "../../../runtime/worker-lease/consul";
import { PublicAddressMonitor, withPublicAddressCheck } from "../../../runtime/worker-lease/public-address";
import { recordingLog } from "./support/program";

const FREE = { type: "observed", owner: "nomad", ownerIndex: 1, holder: null } as const;
const RENEWED = { type: "renewed", session: "one", sentAt: 0, owner: "nomad" } as const;
const [LISTED, UNLISTED] = ["198.51.100.7", "203.0.113.9"];

let server: Server;
let reportedAddress: string;
let lookupCount: number;
let now: number;
let shutdownReasons: string[];

beforeEach(async () => {
  [reportedAddress, lookupCount, now, shutdownReasons] = [`${LISTED}\n`, 0, 0, []];
  server = createServer((_, response) => {
    lookupCount += 1;
    response.end(reportedAddress);
  }).listen(0, "127.0.0.1");
  await new Promise((done) => server.once("listening", done));
});
afterEach(() => {
  server.closeAllConnections();
  server.close();
});

function createLease() {
  const { port } = server.address() as AddressInfo;
  const { lines, log } = recordingLog();
  const address = new PublicAddressMonitor(
    // The first lookup service is unreachable. One working service is enough.
    { addresses: [LISTED], askedAt: ["http://127.0.0.1:9", `http://127.0.0.1:${port}/ip`] },
    { now: () => now, log, shutDown: (why) => shutdownReasons.push(why) },
  );

  return {
    lines,
    address,
    /**
     * Passes `outcome` through the address check after `afterMs`, and returns the outcome that the protocol would
     * receive.
     */
    async deliver(outcome: ProtocolEventWithoutTimestamp, afterMs = 0): Promise<ProtocolEventWithoutTimestamp> {
      now += afterMs;
      const lease = withPublicAddressCheck({ perform: async () => outcome }, "nomad", address);
      const answer = await lease.perform(
        outcome.type === "renewed" ? { type: "renew", session: outcome.session } : { type: "observe" },
      );
      await address.refreshIfDue();
      await new Promise((done) => setImmediate(done));
      return answer;
    },
  };
}

test("a free lease may be acquired when the node's public IP address is on the allowlist", async () => {
  const { deliver, address } = createLease();
  expect(await deliver(FREE)).toEqual(FREE);
  expect([address.address, address.expected]).toEqual([LISTED, true]);
  // A poll one second later does not query the lookup service again.
  await deliver(FREE, 1_000);
  expect(lookupCount).toBe(1);
});

test("a node whose public IP is not on the allowlist does not acquire a free lease, and exits a second later so that another node is tried", async () => {
  reportedAddress = UNLISTED;
  const { deliver, lines } = createLease();
  expect(await deliver(FREE)).toEqual({
    type: "observe-failed",
    why: `the public address of this node is ${UNLISTED}, but the API key's allowlist has ${LISTED}`,
  });
  expect(shutdownReasons).toEqual([]);
  // The next exit node has taken over.
  reportedAddress = LISTED;
  expect(await deliver(FREE, 1_000)).toEqual(FREE);
  reportedAddress = UNLISTED;
  await deliver(FREE, 10_000);
  expect(shutdownReasons).toEqual([]);
  await deliver(FREE, 1_000);
  await deliver(FREE, 1_000);
  expect(shutdownReasons).toEqual([expect.stringContaining(UNLISTED)]);
  expect(lines.map(({ level }) => level)).toEqual(["warning", "info", "warning"]);
});

test("a second lookup that confirms a public IP outside the allowlist shuts the lease program down, even less than a second after the first", async () => {
  reportedAddress = UNLISTED;
  const { deliver } = createLease();
  await deliver(FREE);
  expect(shutdownReasons).toEqual([]);
  await deliver(FREE, 800);
  expect([lookupCount, shutdownReasons.length]).toEqual([2, 1]);
});

test("the lease holder shuts down once two lookups show that its public IP address is no longer on the allowlist", async () => {
  const { deliver } = createLease();
  await deliver(RENEWED);
  reportedAddress = UNLISTED;
  await deliver(RENEWED, 9_000);
  expect(shutdownReasons).toEqual([]);
  await deliver(RENEWED, 1_000);
  expect(shutdownReasons).toEqual([]);
  await deliver(RENEWED, 1_000);
  expect(shutdownReasons).toHaveLength(1);
});

test("when the public IP address cannot be determined, acquiring the lease is delayed by 15 s, and a running worker is not stopped", async () => {
  reportedAddress = "<html>maintenance</html>";
  const { deliver, address } = createLease();
  expect(await deliver(FREE)).toMatchObject({
    why: expect.stringMatching(/not known: .*:9: .*answered 200, without an address/),
  });
  expect(await deliver(FREE, 14_000)).toMatchObject({ type: "observe-failed" });
  expect(await deliver(FREE, 2_000)).toEqual(FREE);
  expect(address.expected).toBeNull();
  // An unknown address does not stop a running worker.
  await deliver(RENEWED, 60_000);
  expect(shutdownReasons).toEqual([]);
});

test("while the owner key is legacy, a public IP address outside the allowlist is detected but does not shut the lease program down", async () => {
  reportedAddress = UNLISTED;
  const { deliver, address } = createLease();
  const legacy = { ...FREE, owner: "legacy" };
  expect(await deliver(legacy)).toEqual(legacy);
  await deliver(legacy, 30_000);
  expect(address.expected).toBe(false);
  expect(shutdownReasons).toEqual([]);
});

test.each([
  ["one fast wrong answer loses against two right ones", [UNLISTED, LISTED, LISTED], true],
  ["a tie stops no worker", [UNLISTED, LISTED], true],
  ["one fast right answer loses against two wrong ones", [LISTED, UNLISTED, UNLISTED], false],
  ["a tie among three services stops no worker", [UNLISTED, LISTED, "none"], true],
  ["an IPv6 answer decides nothing", ["2001:db8::1"], null],
])("the node's public IP address is decided by a majority of the lookup services: %s", async (_, answers, expected) => {
  server.removeAllListeners("request").on("request", ({ url }, response) => {
    const index = Number(url!.slice(1));
    setTimeout(() => response.end(answers[index]), index * 30);
  });
  const askedAt = answers.map(
    (_answer, index) => `http://127.0.0.1:${(server.address() as AddressInfo).port}/${index}`,
  );
  const address = new PublicAddressMonitor(
    { addresses: [LISTED], askedAt },
    { now: () => now, log: recordingLog().log, shutDown: () => undefined },
  );
  await address.refreshIfDue();
  expect(address.expected).toBe(expected);
});

test("an unknown public IP blocks the lease for 15 s from startup, and the shutdown delay for a disallowed IP counts from when it was first seen", async () => {
  now = 50_000;
  reportedAddress = "unknown";
  const { deliver } = createLease();
  expect(await deliver(FREE, 14_999)).toMatchObject({ type: "observe-failed" });
  expect(await deliver(FREE, 1)).toEqual(FREE);
  reportedAddress = UNLISTED;
  await deliver(FREE, 499);
  await deliver(FREE, 599);
  expect(shutdownReasons).toEqual([]);
  await deliver(FREE, 1);
  expect(shutdownReasons).toHaveLength(1);
  expect(await deliver(FREE, 60_000)).toMatchObject({ type: "observe-failed" });
});

test.each<[ProtocolEventWithoutTimestamp, number]>([
  [{ ...FREE, holder: "another" }, 1],
  [{ type: "observe-failed" }, 0],
])(
  "the Consul poll result %j passes through the public IP check unchanged, and starts %d IP lookups",
  async (outcome, lookups) => {
    const { address } = createLease();
    reportedAddress = UNLISTED;
    const refresh = jest.spyOn(address, "refreshIfDue");
    const lease = { perform: async () => outcome };
    expect(await withPublicAddressCheck(lease, "nomad", address).perform({ type: "observe" })).toBe(outcome);
    await Promise.all(refresh.mock.results.map(({ value }) => value));
    expect(lookupCount).toBe(lookups);
    expect(withPublicAddressCheck(lease, "nomad")).toBe(lease);
  },
);

test("concurrent callers share one public IP lookup, which finishes once half of the lookup services have answered", async () => {
  server.removeAllListeners("request").on("request", ({ url }, response) => {
    if (url === "/fast") response.end(((lookupCount += 1), LISTED));
  });
  const askedAt = ["fast", "silent"].map(
    (path) => `http://127.0.0.1:${(server.address() as AddressInfo).port}/${path}`,
  );
  const address = new PublicAddressMonitor(
    { addresses: [LISTED], askedAt },
    { now: () => now, log: recordingLog().log, shutDown: () => undefined },
  );
  // The silent service's request cannot time out.
  const clock = install({ toFake: ["setTimeout", "clearTimeout"] });
  await Promise.all([address.refreshIfDue(), address.refreshIfDue()]).finally(() => clock.uninstall());
  expect([address.address, lookupCount]).toEqual([LISTED, 1]);
});

test("an address in the body of an HTTP error response is ignored", async () => {
  server.removeAllListeners("request").on("request", (_, response) => response.writeHead(503).end(LISTED));
  const { address } = createLease();
  await address.refreshIfDue();
  expect(address.address).toBeNull();
});
