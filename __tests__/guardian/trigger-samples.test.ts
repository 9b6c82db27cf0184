/** Which probes count against Nomad's services. The services, the switches and the claims are doubles. */
import type { ProcedureClaimTracker } from "../../runtime/guardian/claims";
import { ROLLBACK_TRIGGER_NAMES, type GuardianConfig, type GuardianCredentials } from "../../runtime/guardian/config";
import type { CutoverSwitchTracker } from "../../runtime/guardian/switch-tracker";
import { RollbackTriggerSampleCollector } from "../../runtime/guardian/trigger-samples";
import { double, type Double } from "./support/doubles";

const WINDOW_MS = 60_000;
const DEFAULTS = { status: 503, traffic: "nomad" as string | null, isConsulReachable: true, isInDowntime: false };

let services: Double;
let now: number;
afterEach(() => services.close());

async function createCollector(situation: Partial<typeof DEFAULTS>): Promise<RollbackTriggerSampleCollector> {
  const { status, traffic, isConsulReachable, isInDowntime } = { ...DEFAULTS, ...situation };
  services = await double(() => ({ status }));
  now = 0;
  const settings = {
    sources: { api: services.url, rlService: services.url, probeTimeoutMs: 60_000, readTimeoutMs: 60_000 },
    triggers: Object.fromEntries(ROLLBACK_TRIGGER_NAMES.map((name) => [name, { windowMs: WINDOW_MS }])),
  };
  return new RollbackTriggerSampleCollector(
    settings as GuardianConfig,
    { apiToken: "token" } as GuardianCredentials,
    { now: () => now, steadyNow: () => now, log: () => undefined },
    { last: traffic ? { traffic: { value: traffic } } : undefined, isConsulReachable } as CutoverSwitchTracker,
    { isInDowntime: () => isInDowntime } as ProcedureClaimTracker,
  );
}

test.each<[string, Partial<typeof DEFAULTS>, object[]]>([
  ["an error counts", {}, [{ error: true }]],
  ["a success counts", { status: 200 }, [{ error: false }]],
  ["a success counts while Consul is unreachable", { status: 200, isConsulReachable: false }, [{ error: false }]],
  [
    "an error is missing data while Consul is unreachable",
    { isConsulReachable: false },
    [{ missing: expect.stringContaining("Consul") }],
  ],
  [
    "a probe without data keeps its reason",
    { status: 401, isConsulReachable: false },
    [{ missing: expect.stringContaining("401") }],
  ],
  ["a probe is missing data until the switches are known", { traffic: null }, [{ missing: expect.any(String) }]],
  ["a probe of legacy is dropped", { traffic: "legacy" }, []],
  ["a probe during planned downtime is dropped", { isInDowntime: true }, []],
])(
  "when the guardian turns service health probes into rollback trigger samples, %s",
  async (_title, situation, expected) => {
    const collector = await createCollector(situation);
    await collector.probeServices();
    const samples = expected.map((sample) => ({ at: 0, ...sample }));
    expect(collector.byTrigger.rlErrorRatio).toEqual(samples);
    expect(collector.byTrigger.apiErrorRatio).toEqual([...samples, ...samples]);
  },
);

test("probe samples older than the rollback trigger's window are discarded", async () => {
  const collector = await createCollector({});
  for (now of [0, 1, WINDOW_MS]) await collector.probeServices();
  expect(collector.byTrigger.rlErrorRatio.map(({ at }) => at)).toEqual([1, WINDOW_MS]);
});
