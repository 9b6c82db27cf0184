/** The lease where the exchange knows the API key by addresses: neither taken nor kept behind another one. */
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { keepingLog, program, type Outcome } from "./program";

const FREE = { type: "observed", owner: "nomad", ownerIndex: 1, holder: null };
const RENEWED = { type: "renewed", session: "one", sentAt: 0, owner: "nomad" };
const [OURS, ANOTHER] = ["198.51.100.7", "203.0.113.9"];

let server: Server;
let says: string;
let asked: number;
let now: number;
let left: string[];

beforeEach(async () => {
  [says, asked, now, left] = [`${OURS}\n`, 0, 0, []];
  server = createServer((_, response) => {
    asked += 1;
    response.end(says);
  }).listen(0, "127.0.0.1");
  await new Promise((done) => server.once("listening", done));
});
afterEach(() => {
  server.closeAllConnections();
  server.close();
});

function leased() {
  const { port } = server.address() as AddressInfo;
  const { lines, log } = keepingLog();
  const address = new program.PublicAddress(
    // The first one answers nothing: one of them is enough.
    { addresses: [OURS], askedAt: ["http://127.0.0.1:9", `http://127.0.0.1:${port}/ip`] },
    { now: () => now, log, leave: (why) => left.push(why) },
  );
  const lease = program.withPublicAddress({ perform: async (outcome) => outcome }, "nomad", address);
  return {
    lines,
    address,
    /** What the lease is told, once the address is looked at. */
    async tell(outcome: Outcome, afterMs = 0): Promise<Outcome> {
      now += afterMs;
      const answer = await lease.perform(outcome);
      await address.look();
      await new Promise((done) => setImmediate(done));
      return answer;
    },
  };
}

test("a free lease is seen behind an address that the exchange knows", async () => {
  const { tell, address } = leased();
  expect(await tell(FREE)).toEqual(FREE);
  expect([address.address, address.expected]).toEqual([OURS, true]);
  // The address service is not asked once a second.
  await tell(FREE, 1_000);
  expect(asked).toBe(1);
});

test("behind another one it is not, and a second later another node is tried", async () => {
  says = ANOTHER;
  const { tell, lines } = leased();
  expect(await tell(FREE)).toEqual({
    type: "observe-failed",
    why: `the public address of this node is ${ANOTHER}, but the API key's allowlist has ${OURS}`,
  });
  expect(left).toEqual([]);
  // The next exit node has taken over.
  says = OURS;
  expect(await tell(FREE, 1_000)).toEqual(FREE);
  says = ANOTHER;
  await tell(FREE, 10_000);
  expect(left).toEqual([]);
  await tell(FREE, 1_000);
  await tell(FREE, 1_000);
  expect(left).toEqual([expect.stringContaining(ANOTHER)]);
  expect(lines.map(({ level }) => level)).toEqual(["warning", "info", "warning"]);
});

test("the second look ends it, although it comes less than a second after the first answer", async () => {
  says = ANOTHER;
  const { tell } = leased();
  await tell(FREE);
  expect(left).toEqual([]);
  await tell(FREE, 800);
  expect([asked, left.length]).toEqual([2, 1]);
});

test("a worker that runs behind another one gives the lease back", async () => {
  const { tell } = leased();
  await tell(RENEWED);
  says = ANOTHER;
  await tell(RENEWED, 9_000);
  expect(left).toEqual([]);
  await tell(RENEWED, 1_000);
  expect(left).toEqual([]);
  await tell(RENEWED, 1_000);
  expect(left).toHaveLength(1);
});

test("who cannot learn the address waits a while, and trades then", async () => {
  says = "<html>maintenance</html>";
  const { tell, address } = leased();
  expect(await tell(FREE)).toMatchObject({
    why: expect.stringMatching(/not known: .*:9: .*answered 200, without an address/),
  });
  expect(await tell(FREE, 14_000)).toMatchObject({ type: "observe-failed" });
  expect(await tell(FREE, 2_000)).toEqual(FREE);
  expect(address.expected).toBeNull();
  // A worker that runs is left alone.
  await tell(RENEWED, 60_000);
  expect(left).toEqual([]);
});

test("while legacy owns the worker the address is known all the same, and nobody is sent away", async () => {
  says = ANOTHER;
  const { tell, address } = leased();
  const legacy = { ...FREE, owner: "legacy" };
  expect(await tell(legacy)).toEqual(legacy);
  await tell(legacy, 30_000);
  expect(address.expected).toBe(false);
  expect(left).toEqual([]);
});

test.each([
  ["one fast wrong answer loses against two right ones", [ANOTHER, OURS, OURS], true],
  ["a tie stops no worker", [ANOTHER, OURS], true],
  ["one fast right answer loses against two wrong ones", [OURS, ANOTHER, ANOTHER], false],
  ["an IPv6 answer decides nothing", ["2001:db8::1"], null],
])("%s", async (_, answers, expected) => {
  server.removeAllListeners("request").on("request", ({ url }, response) => {
    const index = Number(url!.slice(1));
    setTimeout(() => response.end(answers[index]), index * 30);
  });
  const askedAt = answers.map(
    (_answer, index) => `http://127.0.0.1:${(server.address() as AddressInfo).port}/${index}`,
  );
  const address = new program.PublicAddress(
    { addresses: [OURS], askedAt },
    { now: () => now, log: keepingLog().log, leave: () => undefined },
  );
  await address.look();
  expect(address.expected).toBe(expected);
});
