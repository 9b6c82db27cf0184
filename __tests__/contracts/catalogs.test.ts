import fc from "../support/properties";
import { ENV_CONTRACT } from "../../contracts/env";
import { IMAGE_ROLES, imageReference, parseImageLock, UNPINNED_DIGEST } from "../../contracts/images";
import { marketCatalogToEnvVars, findDuplicatePairErrors, DEFAULT_CATALOG } from "../../contracts/markets";
import { JOB_BUILDERS } from "../../constructs/jobs/catalog";
import { renderJob } from "../../constructs/nomad/render";
import { listRequiredVaultPaths, requireJobSecret, secretPathsFor, SECRETS } from "../../contracts/secrets";
import { JOB_NAME_BY_APP_SERVICE, JOB_KEYS, JOBS } from "../../contracts/services";
import { environment, pinned } from "../jobs/support/example-environment";

describe("the market catalog of trading pairs", () => {
  test("the default catalog is valid, with three gold and six crypto pairs", () => {
    expect(DEFAULT_CATALOG.gold).toEqual(["Gold-USDT", "XAUTUSDT", "PAXGUSDT"]);
    expect(DEFAULT_CATALOG.crypto).toEqual(["ALGO-USDT", "BTC-USDT", "ETH-USDT", "SOL-USDT", "XRP-USDT", "BNB-USDT"]);
    expect(findDuplicatePairErrors(DEFAULT_CATALOG)).toEqual([]);
  });

  test("BINGX_MARKET_DATA_PAIRS lists the pairs in the catalog's order, unless an explicit list overrides it", () => {
    expect(marketCatalogToEnvVars(DEFAULT_CATALOG).BINGX_MARKET_DATA_PAIRS).toBe(
      "XAUTUSDT,PAXGUSDT,ALGO-USDT,BTC-USDT,ETH-USDT,SOL-USDT,XRP-USDT,BNB-USDT",
    );
    expect(marketCatalogToEnvVars(DEFAULT_CATALOG, ["BTC-USDT"]).BINGX_MARKET_DATA_PAIRS).toBe("BTC-USDT");
  });

  test("property: a catalog is valid exactly when no two pairs name the same market", () => {
    const pair = fc.constantFrom("BTC-USDT", "btcusdt", "BTCUSDT", "ETH-USDT", "ETHUSDT", "XAUTUSDT", "SOL-USDT");
    fc.assert(
      fc.property(
        fc.array(pair, { minLength: 1, maxLength: 4 }),
        fc.array(pair, { minLength: 1, maxLength: 4 }),
        (gold, crypto) => {
          const markets = [...gold, ...crypto].map((p) => p.replace("-", "").toUpperCase());
          const repeated = markets.length - new Set(markets).size;
          return findDuplicatePairErrors({ gold, crypto }).length === repeated;
        },
      ),
    );
  });
});

describe("the secrets catalog", () => {
  test("every app variable marked as secret is in the secrets catalog, except NEXT_PUBLIC_API_TOKEN, which must never be set", () => {
    const marked = new Set(ENV_CONTRACT.filter((e) => e.secret).map((e) => e.key));
    marked.delete("NEXT_PUBLIC_API_TOKEN");
    expect([...marked].filter((key) => !SECRETS.some((s) => s.field === key))).toEqual([]);
    expect(SECRETS.some((s) => s.field === "NEXT_PUBLIC_API_TOKEN")).toBe(false);
  });

  test("every job whose service reads a secret may read it from Vault", () => {
    for (const entry of ENV_CONTRACT.filter((e) => e.secret && e.key !== "NEXT_PUBLIC_API_TOKEN")) {
      for (const service of entry.services)
        expect(requireJobSecret(JOB_NAME_BY_APP_SERVICE[service], entry.key).field).toBe(entry.key);
    }
  });

  test("all secrets on a path have the same readers, and each field is on only one path", () => {
    for (const path of new Set(SECRETS.map((s) => s.path))) {
      expect(new Set(SECRETS.filter((s) => s.path === path).map((s) => [...s.readers].sort().join())).size).toBe(1);
    }
    expect(new Set(SECRETS.map((s) => s.field)).size).toBe(SECRETS.length);
  });

  test("the Vault paths that are required to exist are exactly those that the rendered jobs' templates read", () => {
    const read = new Set(
      JOB_KEYS.flatMap((key) =>
        [
          ...JSON.stringify(renderJob(JOB_BUILDERS[key](environment, pinned))).matchAll(
            /with secret \\"gvfx\/data\/([^\\]+)\\"/g,
          ),
        ].map(([, path]) => path),
      ),
    );
    expect([...read].sort()).toEqual(listRequiredVaultPaths());
  });

  test("requireJobSecret throws if a job asks for an unknown secret, or for one that it is not allowed to read", () => {
    expect(() => requireJobSecret(JOBS.worker, "API_TOKEN")).toThrow(/gvfx-worker .*API_TOKEN.*app\/api-token/);
    expect(() => requireJobSecret(JOBS.api, "NOPE")).toThrow(/ NOPE:/);
    expect(secretPathsFor(JOBS.gateway)).toEqual([]);
  });

  test.each([
    "INSTANCE_SECRET",
    "CONVEX_ADMIN_KEY",
    "POSTGRES_PASSWORD",
    "MINIO_ROOT_PASSWORD",
    "REGISTRY_PASSWORD",
    "BACKUP_KEY",
    "ALERT_TOKEN",
  ])("the secret %s appears exactly once in the secrets catalog", (field) => {
    expect(SECRETS.filter((s) => s.field === field)).toHaveLength(1);
  });
});

describe("images.lock.json", () => {
  const lock = Object.fromEntries(IMAGE_ROLES.map((role) => [role, { digest: null, source: null }]));
  const digest = `sha256:${"a1".repeat(32)}`;

  test("an image without a pinned digest is referenced by a placeholder digest, so that it cannot be pulled", () => {
    expect(imageReference("repo", parseImageLock(lock).backend)).toBe(`repo@${UNPINNED_DIGEST}`);
    expect(imageReference("repo", { digest, source: null })).toBe(`repo@${digest}`);
  });

  test("parsing reports all invalid entries at once", () => {
    expect(() =>
      parseImageLock({
        ...lock,
        backend: { digest: "latest", source: null },
        extra: {},
        convex: { digest: UNPINNED_DIGEST, source: 1 },
      }),
    ).toThrow(/ 4 .*\n {2}backend\.digest .*"latest".*\n {2}convex\.digest .*\n {2}convex\.source .*1.*\n {2}extra /);
    expect(() => parseImageLock({})).toThrow(/ 9 errors/);
  });
});

test("Nomad job ids are unique and start with gvfx-", () => {
  const ids = JOB_KEYS.map((key) => JOBS[key]);
  expect(new Set(ids).size).toBe(ids.length);
  for (const id of ids) expect(id).toMatch(/^gvfx-[a-z-]+$/);
});
