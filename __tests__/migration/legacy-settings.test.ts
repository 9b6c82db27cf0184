/** Legacy's settings against the platform's: the comparison, its report, and the commands that print it. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { runInNewContext } from "node:vm";
import { appEnvironment } from "../../constructs/jobs/app-environment";
import { APP_SERVICES } from "../../contracts/services";
import { production as example } from "../../environments/example";
import { lab, labLegacyOnServer1, labWithEgress, labWithoutTailnet } from "../../lab/environments/lab";
import { labExistingMachines } from "../../lab/environments/lab-existing";
import { parseEnvironment } from "../../environments/parse";
import type { Environment } from "../../environments/schema";
import { formatEnvFile, buildLegacyEnvironment } from "../../lab/doubles/legacy/environment";
import { readLegacySettings } from "../../migration/legacy-settings";
import { buildLegacyProcessSettings, createLegacyHostClient } from "../../migration/systems/legacy-host";
import {
  compareSettings,
  type SettingDifference,
  type AppEnvVariables,
} from "../../scripts/systems/legacy/settings/compare";
import { formatDifferences } from "../../scripts/systems/legacy/settings/report";
import { KEPT_LINE } from "./data-move/support/fake-state";
import { ClientsDouble } from "./data-move/support/clients-double";
import { Operator } from "./data-move/support/operator";
import { runLegacyScript } from "./support/macos-tools";

const BACKEND = ["tuning.api", "tuning.worker"];
const OPENROUTER = "https://openrouter.ai/api/v1";
/** The app's default lacks a pair of the platform's. */
const SAME = { MARKET_GOLD_PAIRS: "Gold-USDT,XAUTUSDT,PAXGUSDT" };

const platform = (changes: object = {}): Environment => parseEnvironment("production", { ...example, ...changes });
const env = platform();
const compare = (legacy: AppEnvVariables, to = env): SettingDifference[] => compareSettings({ ...SAME, ...legacy }, to);

describe("the comparison", () => {
  test("reports a legacy setting that the platform does not set, with the tuning field of each service that reads it", () => {
    expect(compare({ OPENAI_API_KEY: "sk-or-v1-abc", OPENAI_BASE_URL: OPENROUTER, OCR_INTERVAL_MIN: "5" })).toEqual([
      { key: "OPENAI_BASE_URL", fields: BACKEND, legacy: OPENROUTER, platform: null },
      { key: "OCR_INTERVAL_MIN", fields: ["tuning.worker"], legacy: "5", platform: "360" },
    ]);
  });

  test.each<AppEnvVariables>([
    { SYNC_CONCURRENCY: "3", DRIFT_CONFIDENCE_DELTA: "0.30", FETCH_FULL: "YES", OCR_ENABLED: "", OPENAI_MODEL: "" },
    { CONVEX_URL: "http://127.0.0.1:3210", PORT: "1", NODE_ENV: "development", CONVEX_DEPLOYMENT: "local" },
    { MARKET_GOLD_PAIRS: "gold-usdt, XAUTUSDT, PAXGUSDT,", MARKET_CRYPTO_PAIRS: "", TIMESCALE_RL_OPS_ENABLED: "1" },
    { BINGX_API_KEY: "k", ALERT_TOKEN: "t", WORKER_LEASE_SETTINGS: "lease.json", c2VjcmV0: "=" },
  ])("reports no difference for the legacy settings %j", (legacy) => expect(compare(legacy)).toEqual([]));

  test("reports no difference if the legacy settings equal the environment variables of the platform's own jobs", () => {
    const values = APP_SERVICES.flatMap((service) => Object.entries(appEnvironment(env, service))).map(
      ([key, source]) => [key, source.from === "secret" ? "a secret" : source.value],
    );
    expect(compareSettings(Object.fromEntries(values), env)).toEqual([]);
  });

  test("reports a setting that only the platform has, unless the legacy settings are marked as partial", () => {
    const tuned = platform({ tuning: { worker: { OPENAI_MODEL: "gpt-4o", SYNC_CONCURRENCY: "9" } } });
    expect(compareSettings({}, tuned)).toMatchObject([
      { key: "SYNC_CONCURRENCY", fields: ["tuning.worker"], legacy: "3", platform: "9" },
      { key: "OPENAI_MODEL", legacy: null, platform: "gpt-4o", obstacle: "unset" },
      { key: "MARKET_GOLD_PAIRS", fields: ["markets.gold"], legacy: "XAUTUSDT,PAXGUSDT" },
    ]);
    expect(compareSettings({}, tuned, { partial: true })).toEqual([]);
  });

  test("omits the differences whose keys are listed in legacy.acceptedDifferences, and reports the others", () => {
    const accepting = platform({ legacy: { ...example.legacy, acceptedDifferences: ["TZ", "OPENAI_MODEL"] } });
    const legacy = { TZ: "Asia/Dubai", OPENAI_MODEL: "gpt-4o", RL_SERVICE_TIMEOUT_MS: "60000" };
    expect(compare(legacy, accepting).map(({ key }) => key)).toEqual(["RL_SERVICE_TIMEOUT_MS"]);
  });

  test.each([
    ["HTTPS_PROXY", "http://proxy:3128", "unknown"],
    ["BINGX_WS_ENABLED", "false", "fixed"],
    ["BINGX_MARKET_DATA_MOCK", "true", "fixed"],
    ["NEWS_FEED_PATH", "feeds.xml", "file"],
    ["SYNC_CONCURRENCY", "0", "invalid"],
    ["MARKET_CRYPTO_PAIRS", "BTC/USDT", "invalid"],
    ["OPENAI_MODEL", "${MODEL}", "ambiguous"],
    ["NEXT_PUBLIC_MARKET_GOLD_PAIRS", "PAXGUSDT", "derived"],
  ])(
    "reports the legacy setting %s=%s without suggesting a platform setting, for the reason: %s",
    (key, value, obstacle) => {
      const differences = compare({ [key]: value });
      expect(differences).toMatchObject([{ key, obstacle }]);
      expect(formatDifferences(differences)).not.toContainEqual(expect.stringMatching(/\{$/));
    },
  );

  test.each([
    ["ALL_PROXY", "socks5://me:hunter2@proxy:1080"],
    ["NEWS_FEED_URLS", "https://a.test/rss,https://b.test/rss?u=hunter2"],
    ["NEWS_FEED_URLS", "https://a.test/private/hunter2"],
    ["OPENAI_BASE_URL", "https://gateway.test/v1/9f86d081884c7d659a2feaa0c55ad015/hunter2"],
    ["OPENAI_BASE_URL", "https://gateway.test/123e4567-e89b-12d3-a456-426614174000/hunter2"],
    ["OPENAI_MODEL", "sk-hunter2"],
    ["OPENROUTER_TITLE", "Qm9-hunter2_ZXhh-bXBs_ZQ"],
    ["OPENROUTER_REFERER", "https://a.test/expanded-hunter2"],
    ["SYNC_CONCURRENCY", "hunter2"],
    ["TRADINGVIEW_COOKIES_PATH", "hunter2"],
    ["SOMETHING_NEW", "hunter2"],
  ])("reports the legacy setting %s=%s without its value, which may contain a secret", (key, value) => {
    const differences = compare({ [key]: value, API_TOKEN: "expanded-hunter2" });
    expect(differences).toMatchObject([{ key }]);
    expect(JSON.stringify([differences, formatDifferences(differences)])).not.toContain("hunter2");
  });

  test("does not show the value of a platform tuning setting that contains a password", () => {
    const tuned = platform({ tuning: { worker: { ALL_PROXY: "socks5://me:hunter2@proxy:1080" } } });
    expect(compare({}, tuned)).toEqual([
      { key: "ALL_PROXY", fields: ["tuning.worker"], legacy: null, obstacle: "unset" },
    ]);
  });

  test("suggests settings that are valid in an environment file and remove every difference once pasted there", () => {
    const legacy = {
      OPENAI_BASE_URL: OPENROUTER,
      OPENAI_MODEL: "anthropic/claude-3-5-sonnet-20241022",
      OPENROUTER_TITLE: 'The "gold" desk',
      TELEGRAM_CHAT_IDS: "-1001234567890, @goldview",
      TRADINGVIEW_PROFILE_URL: "https://www.tradingview.com/u/someone/",
      RL_ONLINE_LEARNING_ENABLED: "1",
      INGESTION_RUN_TIMEOUT_MIN: "",
      TIMESCALE_MARKET_DATA_ENABLED: "off",
      RL_SB3_MIN_TRADE_COUNT: "30",
      BACKEND_PROXY_TIMEOUT_MS: "9e4",
      MARKET_CRYPTO_PAIRS: "BTC-USDT, link-usdt",
      BINGX_MARKET_DATA_PAIRS: "XAUTUSDT,BTC-USDT",
    };
    const report = formatDifferences(compareSettings(legacy, env));
    const lines = report.slice(report.indexOf("  tuning: {"), -1).join("\n");
    const pasted = platform(JSON.parse(runInNewContext(`JSON.stringify({${lines}})`)));
    expect(compareSettings(legacy, pasted)).toEqual([]);
    expect(appEnvironment(pasted, "worker")).toMatchObject({
      OPENAI_BASE_URL: { value: OPENROUTER },
      TELEGRAM_CHAT_IDS: { value: "-1001234567890,@goldview" },
      INGESTION_RUN_TIMEOUT_MIN: { value: "0" },
      MARKET_CRYPTO_PAIRS: { value: "BTC-USDT,LINK-USDT" },
      RL_SERVICE_TIMEOUT_MS: { value: "1200000" },
    });
  });
});

describe("the env files of a checkout", () => {
  let checkout: string;
  beforeEach(() => void (checkout = mkdtempSync(join(tmpdir(), "gvfx-settings-"))));
  afterEach(() => rmSync(checkout, { recursive: true }));

  /** Runs the legacy host's scripts on this machine. */
  function read(files: Readonly<Record<string, string | Buffer>>, of = env): Promise<AppEnvVariables> {
    for (const [path, content] of Object.entries(files)) {
      mkdirSync(dirname(join(checkout, path)), { recursive: true });
      writeFileSync(join(checkout, path), content);
    }
    return readLegacySettings(
      createLegacyHostClient({ ...buildLegacyProcessSettings(of), checkout }, runLegacyScript),
      of.dataMove.envFiles,
    );
  }

  const TEXT = "OPENAI_MODEL=gpt-4o\nexport OPENROUTER_TITLE='Café desk' # a comment\nOCR_ENABLED=\nTZ=UTC\n";
  test.each([
    ["UTF-8", TEXT],
    ["a BOM and CRLF", `\uFEFF${TEXT.replaceAll("\n", "\r\n")}`],
    ["UTF-16", Buffer.from(`\uFEFF${TEXT.replaceAll("\n", "\r\n")}`, "utf16le")],
  ])("are parsed when encoded with %s", async (_, content) => {
    expect(await read({ "backend/.env": content })).toEqual({
      OPENAI_MODEL: "gpt-4o",
      OPENROUTER_TITLE: "Café desk",
      OCR_ENABLED: "",
      TZ: "UTC",
    });
  });

  test("are merged with variables expanded, the first file taking precedence, and backend keys in the frontend's file ignored", async () => {
    expect(
      await read({
        "backend/.env": 'OCR_PROVIDER=a\nOPENAI_MODEL="${OCR_PROVIDER}/b"\n',
        ".env.local": "OCR_PROVIDER=loses\nSYNC_DELAY_MS=1\n",
        "frontend/.env.local": "BACKEND_PROXY_TIMEOUT_MS=2\nSYNC_DELAY_MS=3\n",
      }),
    ).toEqual({ OCR_PROVIDER: "a", OPENAI_MODEL: "a/b", SYNC_DELAY_MS: "1", BACKEND_PROXY_TIMEOUT_MS: "2" });
  });

  test("cause an error if none of them exists, instead of a report of no differences", async () => {
    await expect(read({})).rejects.toMatchObject({ id: "legacy-settings-missing" });
  });

  test.each(Object.entries({ lab, labWithoutTailnet, labWithEgress, labLegacyOnServer1, labExistingMachines }))(
    "of the lab's simulated legacy host have no unaccepted difference from the settings of the environment %s",
    async (_, input) => {
      const of = parseEnvironment(input.name, input);
      const { tailnetAddress, port } = of.lab!.exchange;
      // Uses the variables with which lab/constructs/outside.ts starts the container.
      const { backend, frontend } = buildLegacyEnvironment(
        {
          LEGACY_ENV_BINGX_BASE_URL: `http://${tailnetAddress}:${port}`,
          LEGACY_ENV_BINGX_WS_URL: `ws://${tailnetAddress}:${port}/ws`,
          LEGACY_PORT_API: String(of.legacy.ports.api),
          LEGACY_PORT_FRONTEND: String(of.legacy.ports.frontend),
        },
        "0".repeat(64),
      );
      const files = {
        "backend/.env": formatEnvFile({ ...backend, LAB_TICK_FOLDER: "/var/tmp" }),
        "frontend/.env.local": formatEnvFile(frontend),
      };
      expect(compareSettings(await read(files, of), of)).toEqual([]);
    },
  );
});

test("the data move lists the settings that differ between legacy and the platform, hides secrets, and still succeeds", async () => {
  const clients = new ClientsDouble();
  clients.state.files["backend/.env"] =
    `${KEPT_LINE}\nOPENAI_BASE_URL=${OPENROUTER}\nALL_PROXY=socks5://me:hunter2@proxy:1080\nTZ=UTC\n`;
  const operator = new Operator(clients);
  const json = await operator.types("move", "--dry-run", "--json");
  expect(JSON.parse(json.out)).toMatchObject({
    problems: [],
    settingDifferences: [{ key: "OPENAI_BASE_URL", legacy: OPENROUTER }, { key: "ALL_PROXY" }, { key: "TZ" }],
  });
  const text = await operator.types("move", "--dry-run");
  const move = await operator.types("move");
  expect([json.code, text.code, move.code]).toEqual([0, 0, 0]);
  for (const output of [text.out, move.said]) expect(output).toContain(`OPENAI_BASE_URL: "${OPENROUTER}",`);
  expect(JSON.stringify([json, text, move])).not.toContain("hunter2");
});
