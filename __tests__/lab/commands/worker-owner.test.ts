import { connect } from "../../../scripts/systems/connect";
import { loadEnvironment } from "../../../environments/load";
import { Duration } from "../../../contracts/units";
import { createWorkerLeaseClients, buildLeaseCommandHints } from "../../../scripts/worker/lease-access";
import type { CutoverSide } from "../../../scripts/systems/sides";
import { performInitialWorkerHandover } from "../../../lab/commands/worker-owner";
import { problem } from "../../command/support/problem";
import { ConsulDouble, OWNER, TOKEN } from "../../worker/support/consul-double";
import { environment } from "../../jobs/support/example-environment";

const commands = buildLeaseCommandHints(loadEnvironment("lab"));

let consul: ConsulDouble;
/** Number of times that legacy's unleased worker was stopped. */
let stopped: number;
beforeEach(async () => {
  stopped = 0;
  consul = await new ConsulDouble().start();
  consul.set(OWNER, "legacy");
  consul.standby();
});
afterEach(() => consul.close());

/** Runs the worker-owner step of `lab up`. At each wait, Nomad's worker checks the owner, as the real one does. */
function up(choice?: CutoverSide, polls = true): Promise<string> {
  const { sources } = createWorkerLeaseClients(
    connect(environment, { CONSUL_HTTP_TOKEN: TOKEN, CONSUL_HTTP_ADDR: consul.url }, () => ""),
  );
  let time = 0;
  return performInitialWorkerHandover(sources, {
    choice,
    stopLegacy: async () => void stopped++,
    commands,
    timeout: Duration.seconds(2),
    now: () => time,
    wait: async (step) => {
      time += step.milliseconds;
      if (!polls || owner() !== "nomad") return;
      consul.take("nomads");
      consul.says("active", "nomads");
    },
  });
}

const owner = (): string => consul.keys.get(OWNER)!.value;
const writes = (): number => consul.requests.filter(({ path }) => path.startsWith("/v1/kv/")).length;

test("the first lab up hands the worker over from the legacy host to Nomad, and a second lab up does not write the owner key again", async () => {
  expect(await up()).toMatch(/^legacy -> nomad; .* 0\.3 s$/);
  await up();
  expect([owner(), writes(), stopped]).toEqual(["nomad", 1, 2]);
});

test("--owner legacy leaves the worker with legacy, and the next lab up without that option gives it to Nomad", async () => {
  expect(await up("legacy")).toMatch(
    / legacy: --owner legacy; .*: GVFX_ENV=lab npm run gvfx -- lease give nomad --legacy-worker-stopped$/,
  );
  expect([owner(), writes()]).toEqual(["legacy", 0]);
  await up();
  expect(owner()).toBe("nomad");
});

test.each(["legacy", "nobody"])(
  "lab up keeps the worker's owner if an operator set it to %s after the first handover",
  async (later) => {
    await up();
    consul.set(OWNER, later);
    expect(await up()).toContain(` ${later}: `);
    expect([owner(), writes()]).toEqual([later, 1]);
  },
);

test("lab up --owner nomad hands the worker to Nomad even if an operator had set the owner to legacy", async () => {
  await up();
  consul.set(OWNER, "legacy");
  consul.release();
  expect(await up("nomad")).toMatch(/^legacy -> nomad/);
});

test("lab up --owner legacy does not take the worker back from Nomad, and prints the command that does", async () => {
  await up();
  expect(await up("legacy")).toMatch(/ nomad: --owner legacy; .* lease give legacy$/);
  expect(owner()).toBe("nomad");
});

test("lab up resumes after an interruption between the owner change and the lease acquisition", async () => {
  consul.set(OWNER, "nomad");
  expect(await up()).toMatch(/^nomad .* 0\.\d s$/);
  expect(writes()).toBe(0);
});

test("lab up fails, and reports the worker's last known state, if the Nomad worker does not start before the timeout", async () => {
  await expect(up(undefined, false)).rejects.toThrow(/ 2\.0 s[^]* standby/);
});

test("lab up fails with no-owner-key if the Consul key that names the worker's owner is missing", async () => {
  consul.keys.delete(OWNER);
  await expect(up()).rejects.toThrow(problem("no-owner-key", { key: OWNER }));
});
