/** Checks of Vultr, against a double that lists one operating system per page. */
import { checkVultrOffersOperatingSystem } from "../../../scripts/health/doctor/checks/vultr";
import { listDoctorChecks } from "../../../scripts/health/doctor/command";
import { doubledEnvironment } from "./doubles/environment";
import { runCheck } from "./doubles/run-check";
import { startDouble, type Double } from "./doubles/server";
import { SECRETS, vultr, vultrState, type VultrState } from "./doubles/services";

let state: VultrState;
let double: Double;
const env = doubledEnvironment();
const check = (id: string, vultrKey: string | undefined = SECRETS.vultr, changed = env) =>
  runCheck(changed, `vultr.${id}`, { vultrKey }, { apis: { vultr: double.url, tailscale: "http://127.0.0.1:1" } });

beforeAll(async () => {
  double = await startDouble((request) => vultr(state)(request));
});
beforeEach(() => {
  state = vultrState();
  double.requests.length = 0;
});
afterAll(() => double.close());

test.each(["plan", "os", "key"])(
  'the Vultr check "%s" passes when the Vultr API matches the environment',
  async (id) => {
    expect(await check(id)).toMatchObject({ verdict: "pass" });
  },
);

test.each<[string, (s: VultrState) => void, string, RegExp]>([
  [
    "a plan that is sold out",
    (s) => {
      s.plans = ["vc2-1c-1gb"];
    },
    "plan",
    /vultr\.plan/,
  ],
  [
    "a system that is not there",
    (s) => {
      s.systems = ["Debian 13 x64 (trixie)"];
    },
    "os",
    /Debian 13 x64 \(trixie\)/,
  ],
  [
    "a system that is there twice",
    (s) => {
      s.systems = ["Debian 12 x64 (bookworm)", "Debian 12 x64 (bookworm)"];
    },
    "os",
    /vultr\.os/,
  ],
  [
    "a key that is not allowed from here",
    (s) => {
      s.keyAccepted = false;
    },
    "key",
    /Access Control/,
  ],
])("doctor's Vultr check fails, with a fix, on %s", async (_defect, plant, id, fix) => {
  plant(state);
  expect(await check(id)).toMatchObject({ verdict: "fail", fix: expect.stringMatching(fix) });
});

test("an unknown region fails, and the fix lists the valid ones", async () => {
  const elsewhere = { ...env, vultr: { ...env.vultr, region: "xyz" } } as typeof env;
  expect(await check("plan", undefined, elsewhere)).toMatchObject({
    verdict: "fail",
    fix: expect.stringContaining("(ams, fra)"),
  });
});

test("the Vultr plan and operating system checks do not send the API key", async () => {
  await check("plan");
  await check("os");
  expect(double.requests.length).toBeGreaterThan(3);
  expect(double.requests.some(({ headers }) => headers.authorization !== undefined)).toBe(false);
});

test("the Vultr API key check is inconclusive if VULTR_API_KEY is not set", async () => {
  expect(await runCheck(env, "vultr.key", {})).toMatchObject({
    verdict: "inconclusive",
    fix: expect.stringContaining("export VULTR_API_KEY="),
  });
});

test("the Vultr plan check is inconclusive, not failed, if the Vultr API is unreachable", async () => {
  expect(
    await runCheck(env, "vultr.plan", {}, { apis: { vultr: "http://127.0.0.1:1", tailscale: "http://127.0.0.1:1" } }),
  ).toMatchObject({ verdict: "inconclusive", fix: expect.stringContaining("curl https://api.vultr.com/") });
});

test("doctor runs no Vultr checks for an environment that does not use Vultr", () => {
  expect(
    listDoctorChecks({ ...env, vultr: { enabled: false, reason: "a container" } }).filter((c) => c.target === "Vultr"),
  ).toEqual([]);
});

test("the operating system check fails unless the configured name exactly matches one that Vultr offers", () => {
  expect(checkVultrOffersOperatingSystem("Debian 12 x64", ["Debian 12 x64 (bookworm)"])).toMatchObject({
    verdict: "fail",
    fix: expect.stringContaining("Debian 12 x64 (bookworm)"),
  });
});
