/** The claim that each restore command leaves. Consul's key is a double; the claims on it are real. */
import { existsSync, readdirSync, rmSync } from "node:fs";
import { takeClaimOrAskToContinueWithout } from "../../../scripts/procedure/open-claims";
import type { Claim } from "../../../scripts/procedure/claims";
import { claimsIn, MemoryKv } from "../../procedure/support/memory-kv";
import { WITHOUT_GATEWAYS, WITHOUT_KILL_SWITCH } from "../../trading/support/observed";
import { twoNodes, type TwoNodes } from "./support/two-nodes";

jest.mock("../../../scripts/procedure/open-claims");

const IN_PLACE = ["--in-place", "--snapshot", "01234567", "--confirm", "production"];
const UNDO = ["--undo", "--confirm", "production"];

let kv: MemoryKv;
let nodes: TwoNodes;
const stored = (): Claim[] => JSON.parse(kv.value ?? "[]") as Claim[];
const restore = async (...args: string[]) => (await nodes.gvfx("restore", ...args)).code;

async function setUp(...args: Parameters<typeof twoNodes>): Promise<void> {
  kv = new MemoryKv();
  jest.mocked(takeClaimOrAskToContinueWithout).mockImplementation((_task, ...claim) => claimsIn(kv).take(...claim));
  nodes = twoNodes(...args);
  nodes.put("gvfx-postgres/old");
  nodes.put("gvfx-objectstore/old");
  await nodes.prove();
}
afterEach(() => nodes.remove());

test("restore --undo with nothing to undo exits with 2, stops no job, and leaves no Consul lock behind", async () => {
  await setUp();
  expect([await restore(...UNDO), stored(), nodes.calls]).toEqual([2, [], []]);
});

test("a restore and an undo record planned downtime in the Consul lock before stopping jobs; restore --start releases it", async () => {
  const steps = new Set<string | undefined>();
  await setUp(() => steps.add(stored()[0].downtime?.step));
  for (const args of [IN_PLACE, UNDO]) {
    expect(await restore(...args)).toBe(0);
    expect(stored().map(({ beat, downtime }) => [beat, downtime])).toEqual([[null, undefined]]);
    expect([await restore("--start"), stored()]).toEqual([0, []]);
  }
  expect([...steps]).toEqual(["restore", "undo"]);
});

test.each([
  ["a restore", IN_PLACE],
  ["an undo", UNDO],
])(
  "%s that fails while stopping the jobs leaves no new Consul lock, and keeps an earlier restore's lock",
  async (_name, args) => {
    const stop = jest.fn();
    await setUp(stop);
    if (args === UNDO) expect([await restore(...IN_PLACE), await restore("--start")]).toEqual([0, 0]);
    stop.mockImplementation(() => {
      throw new Error("Nomad is down");
    });
    expect([await restore(...args), stored()]).toEqual([2, []]);
    await (await claimsIn(kv).take("restore", "restore")).suspend();
    const earlier = stored();
    expect([await restore(...args), stored()]).toEqual([2, earlier]);
  },
);

test("after a restore to another node, the data-plane stack must be deployed before the app can be started or deployed", async () => {
  await setUp(undefined, "server-2");
  expect([await restore(...IN_PLACE), await restore("--start")]).toEqual([0, 1]);
  expect(nodes.calls).toEqual(["stop gvfx-worker", "stop gvfx-api", "record halt"]);
  await expect(claimsIn(kv).takeForDeploy(["app"])).rejects.toThrow("deploy data-plane");
  await (await claimsIn(kv).takeForDeploy(["data-plane"])).release();
  expect(stored()).toMatchObject([{ kind: "restore" }]);
});

test("a restore and its undo halt trading before they swap a volume", async () => {
  await setUp();
  const isOldInPlace: boolean[] = [];
  nodes.onRecordHalt = () => isOldInPlace.push(existsSync(nodes.at("gvfx-postgres/old")));
  expect([await restore(...IN_PLACE), await restore("--start"), await restore(...UNDO)]).toEqual([0, 0, 0]);
  expect(isOldInPlace).toEqual([true, false]);
});

test("if restore --undo fails while swapping the volumes, the API stays stopped and the error suggests restore --start", async () => {
  await setUp();
  expect([await restore(...IN_PLACE), await restore("--start")]).toEqual([0, 0]);
  nodes.onRecordHalt = () => {
    for (const name of readdirSync(nodes.at()).filter((it) => it.includes(".before-restore-")))
      rmSync(nodes.at(name), { recursive: true });
  };
  const { code, errorOutput } = await nodes.gvfx("restore", ...UNDO);
  expect([code, nodes.stopped.has("gvfx-api"), stored()]).toMatchObject([2, true, [{ kind: "restore" }]]);
  expect(errorOutput).toContain("data restore --start");
});

test("restore --start halts trading even if the API was started by hand", async () => {
  await setUp();
  await restore(...IN_PLACE);
  nodes.stopped.delete("gvfx-api");
  expect([await restore("--start"), nodes.calls.includes("halt trading")]).toEqual([0, true]);
});

test("restore --start halts trading after the data plane is up, and before the API starts", async () => {
  await setUp();
  await restore(...IN_PLACE);
  nodes.calls.length = 0;
  expect(await restore("--start")).toBe(0);
  expect(nodes.calls.slice(2)).toEqual(["start gvfx-convex", "halt trading", "start gvfx-api", "start gvfx-worker"]);
  nodes.calls.length = 0;
  expect([await restore("--start"), nodes.calls.includes("halt trading")]).toEqual([0, false]);
});

test.each([
  ["the kill switch", WITHOUT_KILL_SWITCH, 1],
  ["the gateways", WITHOUT_GATEWAYS, 0],
])(
  "if trading cannot be halted through %s after a restore, neither restore --start nor a deploy starts the API",
  async (_name, halt, statusWithYes) => {
    await setUp();
    await restore(...IN_PLACE);
    nodes.halt = halt;
    expect([await restore("--start"), nodes.stopped.has("gvfx-api")]).toEqual([1, true]);
    await expect(claimsIn(kv).takeForDeploy(["app"])).rejects.toThrow("a restore in place");
    expect([await restore("--start", "--yes"), nodes.stopped.has("gvfx-api")]).toEqual([
      statusWithYes,
      statusWithYes !== 0,
    ]);
  },
);

test("if Consul is down and no lock can be taken, an in-place restore proceeds with --confirm, and --start only with --yes", async () => {
  await setUp();
  const actual = jest.requireActual<{ takeClaimOrAskToContinueWithout: typeof takeClaimOrAskToContinueWithout }>(
    "../../../scripts/procedure/open-claims",
  );
  jest
    .mocked(takeClaimOrAskToContinueWithout)
    .mockImplementation((task, ...claim) =>
      actual.takeClaimOrAskToContinueWithout({ ...task, ask: undefined }, ...claim),
    );
  expect([await restore(...IN_PLACE), await restore("--start"), await restore("--start", "--yes")]).toEqual([0, 1, 0]);
});
