/** The work that grows with an environment's pairs, jobs and services. */
import { findAliasPairs, ingestedPairs, resolvePair } from "../../contracts/markets";
import { buildSecretCatalog } from "../../contracts/secrets";
import { production } from "../../environments/example";
import { lab } from "../../lab/environments/lab";
import { parseEnvironment } from "../../environments/parse";
import { largeEnvironment } from "../../lab/bench/large-environment";

const parseLarge = () => parseEnvironment("large", largeEnvironment(production));
const isCacheKey = ({ field }: { readonly field: string }): boolean => field === "CACHE_KEY";

test.each([production, lab])("the large variant of $name is valid, and has ten times the pairs", (base) => {
  const [usual, large] = [base, largeEnvironment(base)].map((input) => parseEnvironment(base.name, input));
  const [before, after] = [usual, large].map(({ markets }) => markets.gold.length + markets.crypto.length);
  expect(after).toBe(10 * before);
  expect(Object.keys(large.app!.jobs!)).toHaveLength(20);
  expect(Object.keys(large.services!)).toHaveLength(10);
});

test("listing the ingested pairs normalizes each pair at most twice", () => {
  const { markets } = parseLarge();
  const normalizations = jest.spyOn(String.prototype, "toUpperCase");
  const pairs = ingestedPairs(markets);
  const count = normalizations.mock.calls.length;
  normalizations.mockRestore();
  expect(pairs).toHaveLength(89);
  expect(count).toBeLessThanOrEqual(2 * 90);
});

test.each([
  [
    ["Gold-USDT", "XAUTUSDT", "GOLD"],
    ["Gold-USDT", "GOLD"],
  ],
  [["Gold-USDT", "GOLDUSDT"], []],
  [["BTC-USDT", "btcusdt", "BTC-USDT"], ["btcusdt"]],
  [
    ["XAUT-USDT", "XAUTUSDT", "gold"],
    ["XAUTUSDT", "gold"],
  ],
])("the aliases among %j are %j, as the app resolves them", (pairs, aliases) => {
  expect(findAliasPairs(pairs)).toEqual(aliases);
  expect(pairs.filter((pair) => (resolvePair(pairs, pair) ?? pair) !== pair)).toEqual(aliases);
});

test("the secret catalog is built once for an environment, and includes a service that was added after parsing", () => {
  const environment = parseLarge();
  Object.assign(environment.services!, { late: { image: "redis:8", secrets: ["CACHE_KEY"] } });
  const catalog = buildSecretCatalog(environment);
  expect(catalog.find(isCacheKey)?.readers).toEqual(["gvfx-svc-late"]);
  expect(buildSecretCatalog(environment)).toBe(catalog);
  expect(buildSecretCatalog({ ...environment, services: {} }).some(isCacheKey)).toBe(false);
});
