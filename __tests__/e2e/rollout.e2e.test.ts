/**
 * Rollouts under 200 requests a second through the gateway, if the machine sustains that: one good version and three
 * kinds of bad ones.
 */
import { JOBS } from "../../contracts/services";
import { kvPaths } from "../../contracts/kv";
import { Duration } from "../../contracts/units";
import { startLoadTest } from "../../lab/commands/load/generator";
import { formatLoadTestResult, type LoadTestResult } from "../../lab/commands/load/tally";
import { LabRegistry } from "../../lab/commands/registry";
import { run } from "../../scripts/systems/run";
import { LAB_SYNTH_OUTPUT_FOLDER, synthesizeLab } from "../../lab/commands/terraform";
import { Terraform } from "../../scripts/systems/terraform/terraform";
import { applyFolder } from "../systems/terraform/support/apply-folder";
import { lab as labInput } from "../../lab/environments/lab";
import { parseEnvironment } from "../../environments/parse";
import { synthesize } from "../../synth";
import { request } from "../../scripts/systems/http";
import { carriedRate, describeUnderLoad } from "./support/sustainable-rate";
import {
  apiToken,
  requestConsul,
  environment,
  eventually,
  lab,
  nomadJson,
  namespace,
  running,
} from "./support/lab-fixture";

const GATEWAY = "http://127.0.0.1:18787";
const EXCHANGE = "http://127.0.0.1:18080";
/** Share of requests that are writes, which must not be repeated. */
const WRITE_SHARE = 0.3;

interface Rollout {
  readonly load: LoadTestResult;
  /** How often the double saw an id more than once. */
  readonly replayed: number;
  readonly seconds: number;
  /** The apply's output, if it failed. */
  readonly failure: string | undefined;
}

describeUnderLoad("a new version of the api, under load", () => {
  const terraform = new Terraform(environment);

  beforeAll(async () => {
    const { traffic } = kvPaths(namespace);
    expect((await requestConsul(`/v1/kv/${traffic}`, { method: "PUT", body: "nomad" })).status).toBe(200);
    // Legacy's double reports "unknown", because it does not run from an image.
    await eventually(30, async () => expect(await versionOfDouble()).toMatch(/^(\d+|bad-\w+)$/));
  }, 60_000);

  /** Deploys a backend image under load, which continues for `settle` afterwards. */
  async function roll(image: string, settle: Duration = Duration.seconds(5)): Promise<Rollout> {
    await new LabRegistry(environment, lab, { ...lab.sources, backend: image }).distribute(() => undefined);
    await synthesizeLab();
    const stop = new AbortController();
    const load = startLoadTest({
      url: GATEWAY,
      rate: carriedRate(),
      reads: ["/health"],
      write: { path: "/lab/echo", share: WRITE_SHARE, body: (id) => ({ id }) },
      token: await apiToken(),
      signal: stop.signal,
    });
    await pause(3_000);
    const began = Date.now();
    const failure = await applyFolder(terraform, "app").then(
      () => undefined,
      (error: Error) => error.message,
    );
    const seconds = (Date.now() - began) / 1_000;
    await pause(settle.milliseconds);
    stop.abort();
    const result = await load.done;
    const { duplicates } = JSON.parse((await request(`${EXCHANGE}/lab/echo?prefix=${result.run}`)).text) as {
      duplicates: unknown[];
    };
    process.stderr.write(
      `${image}: apply ${failure ? "refused" : "done"} after ${seconds.toFixed(1)} s, replayed ${duplicates.length}\n${formatLoadTestResult(result)}\n`,
    );
    return { load: result, replayed: duplicates.length, seconds, failure };
  }

  test("a good version is promoted after its canary: no request fails, none is repeated", async () => {
    const before = await version();
    await build("good", { LAB_VERSION: "2" });
    const { load, replayed, failure } = await roll("gvfx-lab/backend:good");
    expect(failure).toBeUndefined();
    expect(await version()).toBeGreaterThan(before);
    expect(JSON.parse((await request(`${GATEWAY}/health`)).text)).toMatchObject({ version: "2" });
    expect({ failed: load.failed, replayed }).toEqual({ failed: 0, replayed: 0 });
    expect(load.byMethod.POST.sent).toBeGreaterThan(500);
  }, 240_000);

  test.each([
    ["is never healthy", "unhealthy", /health check: GET \/health of gvfx-api-alloc/],
    ["crashes", "crash", /health check: GET \/health of gvfx-api-alloc/],
  ])(
    "an API version that %s is reverted automatically without a failed request, and terraform apply reports the cause",
    async (_what, fault, message) => {
      const healthy = await versionOfDouble();
      await build(fault, { LAB_FAULT: fault, LAB_VERSION: `bad-${fault}` });
      const { load, replayed, failure } = await roll(`gvfx-lab/backend:${fault}`);
      expect(failure).toMatch(/gvfx-api version \d+ failed to deploy/);
      expect(failure).toMatch(message);
      expect({ failed: load.failed, replayed }).toEqual({ failed: 0, replayed: 0 });
      await eventually(60, async () => expect(await running(JOBS.api)).toHaveLength(2));
      expect(await versionOfDouble()).toBe(healthy);
      // The reverted job now differs from its definition. The next deploy of a good version must still succeed.
      const again = await roll("gvfx-lab/backend:good");
      expect({ failure: again.failure, failed: again.load.failed }).toEqual({ failure: undefined, failed: 0 });
    },
    480_000,
  );

  test("a version that is healthy for 20 s and then fails half its requests passes the canary; the gateway retries reads and repeats no write", async () => {
    await build("half", { LAB_FAULT: "half", LAB_VERSION: "bad-half" });
    const { load, replayed } = await roll("gvfx-lab/backend:half", Duration.seconds(30));
    expect(replayed).toBe(0);
    expect(load.byMethod.POST.failed).toBeGreaterThan(0);
    // A read that fails on one replica is retried on another, up to three times.
    expect(load.byMethod.GET.failed / load.byMethod.GET.sent).toBeLessThan(
      load.byMethod.POST.failed / load.byMethod.POST.sent / 2,
    );
    const again = await roll("gvfx-lab/backend:good", Duration.seconds(15));
    expect(again.failure).toBeUndefined();
  }, 360_000);

  test("a changed setting of the api is redeployed as one new job version", async () => {
    // Simulates a one-line edit of lab/environments/lab.ts.
    const edited = parseEnvironment("lab", {
      ...labInput,
      tuning: {
        ...labInput.tuning,
        api: { ...labInput.tuning.api, OPS_READ_TIMEOUT_MS: "4100" },
      },
    });
    const before = await version();
    const began = Date.now();
    synthesize(edited, LAB_SYNTH_OUTPUT_FOLDER);
    await applyFolder(terraform, "app");
    const seconds = (Date.now() - began) / 1_000;
    process.stderr.write(`a changed setting: ${seconds.toFixed(1)} s\n`);
    expect(await version()).toBe(before + 1);
  }, 360_000);
});

function build(tag: string, args: Readonly<Record<string, string>>) {
  return run(process.execPath, [
    "lab/commands/images.mjs",
    "backend",
    "--tag",
    tag,
    ...Object.entries(args).flatMap(([key, value]) => ["--build-arg", `${key}=${value}`]),
  ]);
}

async function version(): Promise<number> {
  return (await nomadJson<{ Version: number }>(`/v1/job/${JOBS.api}?namespace=${namespace}`)).Version;
}

async function versionOfDouble(): Promise<string> {
  return (JSON.parse((await request(`${GATEWAY}/health`)).text) as { version: string }).version;
}

const pause = (milliseconds: number) => new Promise((done) => setTimeout(done, milliseconds));
