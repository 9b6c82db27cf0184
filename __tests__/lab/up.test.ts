import { problem } from "../command/support/problem";
import { SECRETS } from "../../contracts/secrets";
import { loadEnvironment } from "../../environments/load";
import { readAppCheckoutSettings, selectLocalImagesToPush } from "../../lab/commands/app-source";
import { formatStepTimingsTable } from "../../lab/commands/command";
import { rewriteImageRepositoryToLoopback } from "../../lab/commands/registry";
import { run, RunFailed } from "../../scripts/systems/run";
import { generateLabSecrets } from "../../lab/commands/secrets";
import { createLogReporter } from "../../scripts/procedure/reporter";
import { runProcedure } from "../../scripts/procedure/runner";
import type { ProcedureStepSequence } from "../../scripts/procedure/step";
import { formatLabComponentsTable } from "../../lab/commands/up";
import { environment as production } from "../jobs/support/example-environment";
import { requireLab } from "../../lab/environments/require-lab";

const environment = loadEnvironment("lab");
const lab = environment.lab!;

describe("the steps of lab up", () => {
  const plain = (steps: ProcedureStepSequence) => {
    const lines: string[] = [];
    return { lines, done: runProcedure({ steps }, { reporter: createLogReporter((line) => void lines.push(line)) }) };
  };
  const step = (title: string, order: string[], work: () => Promise<string | void> = async () => undefined) => ({
    title,
    run: async () => {
      order.push(`${title} begins`);
      const result = await work();
      order.push(`${title} ends`);
      return result;
    },
  });

  test("steps run in order, the branches of a parallel group run concurrently, and each step's duration is logged", async () => {
    const order: string[] = [];
    const later = () => new Promise<void>((done) => setTimeout(done, 20));
    const { lines, done } = plain([
      step("a", order),
      { parallel: [[step("b", order, later)], [step("c", order)]] },
      step("d", order, async () => "3 things"),
    ]);
    expect((await done).map((t) => t.title)).toEqual(["a", "c", "b", "d"]);
    expect(order).toEqual(["a begins", "a ends", "b begins", "c begins", "c ends", "b ends", "d begins", "d ends"]);
    expect(lines.at(-1)).toMatch(/^\[ +0 s\] d: 3 things \(0\.0 s\)$/);
  });

  test("when a step fails, the steps running in parallel finish, no later step starts, and the error is rethrown", async () => {
    const order: string[] = [];
    const fails = async () => {
      throw new Error("broken");
    };
    const { lines, done } = plain([
      { parallel: [[step("a", order, fails)], [step("b", order, () => new Promise((end) => setTimeout(end, 20)))]] },
      step("c", order),
    ]);
    await expect(done).rejects.toThrow("broken");
    expect(order).toEqual(["a begins", "b begins", "b ends"]);
    // The error is printed at once, because concurrent steps may take minutes.
    expect(lines.map((line) => line.slice("[   0 s] ".length))).toEqual([
      "a ...",
      "b ...",
      "a: failed",
      expect.stringMatching(/^b \(/),
    ]);
  });
});

describe("running an external program", () => {
  test("a program that fails is reported with its exit status and the end of its output, unless that status is listed as accepted", async () => {
    await expect(run("sh", ["-c", "echo one; echo two >&2; exit 3"])).rejects.toThrow(
      /\(3\):\n( {2}one\n {2}two| {2}two\n {2}one)/,
    );
    await expect(run("sh", ["-c", "exit 3"])).rejects.toBeInstanceOf(RunFailed);
    await expect(run("sh", ["-c", "exit 2"], { accept: [0, 2] })).resolves.toMatchObject({ status: 2 });
  });

  test("the program gets its own process group only with the ownGroup option, which shields it from Ctrl-C", async () => {
    const leads = async (ownGroup: boolean) => {
      const [pid, group] = (await run("sh", ["-c", "echo $$; ps -o pgid= -p $$"], { ownGroup })).output
        .trim()
        .split(/\s+/);
      return pid === group;
    };
    expect([await leads(true), await leads(false)]).toEqual([true, false]);
  });

  test("a program that is not in PATH fails with an error that names it", async () => {
    await expect(run("gvfx-no-such-program", [])).rejects.toThrow(/^gvfx-no-such-program .* PATH/);
  });
});

describe("secrets of the lab", () => {
  const secrets = generateLabSecrets(environment);

  test("every secret that a job requires has a value, and every path that a job reads exists", () => {
    for (const { field, path, required, readers } of SECRETS.filter((s) => s.readers.length > 0)) {
      expect([path, secrets.has(path)]).toEqual([path, true]);
      if (required && readers.length > 0)
        expect([field, secrets.get(path)![field]?.length ?? 0]).toEqual([field, expect.any(Number)]);
      if (required) expect(secrets.get(path)![field].length).toBeGreaterThan(8);
    }
  });

  test("the app's database URL has the password of its role", () => {
    const password = secrets.get("data/postgres-app")!.APP_DB_PASSWORD;
    expect(secrets.get("app/trading")!.TIMESCALE_URL).toBe(
      `postgres://gvfx:${password}@gvfx-postgres.service.consul:5432/gvfx`,
    );
  });

  test("Convex's instance secret is 32 bytes of hex, and no two labs share one", () => {
    expect(secrets.get("data/convex")!.INSTANCE_SECRET).toMatch(/^[0-9a-f]{64}$/);
    expect(generateLabSecrets(environment).get("data/convex")).not.toEqual(secrets.get("data/convex"));
  });
});

test("images are pushed to the lab registry's published port on 127.0.0.1, and an error names lab.published if there is none", () => {
  expect(rewriteImageRepositoryToLoopback(environment.images.backend, environment.images.registry, lab)).toBe(
    "127.0.0.1:15000/tv-goldviewfx-backend",
  );
  expect(() => rewriteImageRepositoryToLoopback("x", environment.images.registry, { ...lab, published: [] })).toThrow(
    /lab\.published/,
  );
});

describe("running the real app in the lab, from the checkout in GVFX_APP_SOURCE", () => {
  test("images built from the checkout replace the doubles that GVFX_APP_IMAGES lists, or all of the app's doubles if it is unset", () => {
    expect(readAppCheckoutSettings({})).toBeUndefined();
    expect(
      selectLocalImagesToPush(
        lab,
        readAppCheckoutSettings({ GVFX_APP_SOURCE: "/src/app", GVFX_APP_IMAGES: "backend" }),
      ),
    ).toMatchObject({
      backend: "tv-goldviewfx-backend:app-source",
      frontend: lab.sources.frontend,
    });
    expect(selectLocalImagesToPush(lab, readAppCheckoutSettings({ GVFX_APP_SOURCE: "/src/app" }))).toMatchObject({
      rlService: "tv-goldviewfx-rl-service:app-source",
      postgres: lab.sources.postgres,
    });
  });

  test("an unknown image name in GVFX_APP_IMAGES is refused", () => {
    expect(() => readAppCheckoutSettings({ GVFX_APP_SOURCE: "/src/app", GVFX_APP_IMAGES: "backend,workers" })).toThrow(
      /GVFX_APP_IMAGES .* workers, .* backend, frontend, rl-service$/,
    );
  });

  test("GVFX_LAB_CONVEX=official selects the real Convex image, and is refused without an app checkout to supply its functions", () => {
    expect(() => readAppCheckoutSettings({ GVFX_LAB_CONVEX: "official" })).toThrow(problem("convex-without-app"));
    const source = readAppCheckoutSettings({
      GVFX_APP_SOURCE: "/src/app",
      GVFX_APP_IMAGES: "",
      GVFX_LAB_CONVEX: "official",
    });
    expect(selectLocalImagesToPush(lab, source)).toEqual({
      ...lab.sources,
      convex: expect.stringContaining("/convex-backend:"),
    });
    expect(formatLabComponentsTable(lab, source)).toMatch(/Convex +real .*\/src\/app$/m);
  });

  test("the printed table of lab components marks the services built from the checkout as real, and the others as doubles", () => {
    const said = formatLabComponentsTable(
      lab,
      readAppCheckoutSettings({ GVFX_APP_SOURCE: "/src/app", GVFX_APP_IMAGES: "backend" }),
    );
    expect(said).toMatch(/api, worker +real, .* \/src\/app$/m);
    expect(said).toMatch(/frontend, rl-service +doubles/);
    expect(formatLabComponentsTable(lab)).toMatch(/api, frontend, rl-service, worker +doubles/);
  });
});

test("requireLab refuses an environment that is not a lab, such as production", () => {
  expect(() => requireLab(production)).toThrow(/"production"/);
});

test("the durations of the lab up steps are formatted as a Markdown table", () => {
  expect(formatStepTimingsTable([{ title: "lab", seconds: 12.34 }])).toBe(
    "| step | seconds |\n|---|---|\n| lab | 12.3 |",
  );
});
