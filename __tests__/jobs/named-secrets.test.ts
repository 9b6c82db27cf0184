/** The secrets that a declared job can name. */
import { declaredJobs } from "../../constructs/jobs/declared";
import { ENV_CONTRACT } from "../../contracts/env";
import { UNPINNED_IMAGES } from "../../contracts/images";
import { secretPathsFor, SECRETS, buildSecretCatalog } from "../../contracts/secrets";
import { production } from "../../environments/example";
import { parseEnvironment } from "../../environments/parse";
import { listChromiumBuildArguments } from "../../scripts/deploy/images/build";

const naming = (key: string, secrets: object = {}) =>
  parseEnvironment("test", {
    ...production,
    app: { secrets, jobs: { a: { command: ["true"], memory: "1GiB", secrets: [key] } } },
  });
const taskOf = (key: string) => declaredJobs(naming(key), UNPINNED_IMAGES)[0].group.tasks[0];
const isAppSecret = (key: string): boolean => ENV_CONTRACT.some((entry) => entry.key === key);
const FIELDS = SECRETS.map(({ field }) => field).filter((field) => field !== "TRADINGVIEW_COOKIES");

test("only a user-declared job that lists TRADINGVIEW_COOKIES gets the cookies file, its path variable and Chromium in the image", () => {
  const env = naming("TRADINGVIEW_COOKIES");
  const task = taskOf("TRADINGVIEW_COOKIES");
  expect(task.env!.TRADINGVIEW_COOKIES_PATH).toBe("/secrets/tradingview-cookies.json");
  expect(task.templates!.filter(({ data }) => data.includes('"TRADINGVIEW_COOKIES"'))).toEqual([
    { data: expect.stringContaining("app/trading"), destination: "secrets/tradingview-cookies.json", perms: "0644" },
  ]);
  expect(secretPathsFor("gvfx-job-a", buildSecretCatalog(env))).toContain("app/trading");
  expect(listChromiumBuildArguments(env)).toContain("BROWSER=chromium");

  expect(JSON.stringify(taskOf("OPENAI_API_KEY"))).not.toContain("tradingview-cookies.json");
  expect(listChromiumBuildArguments(naming("OPENAI_API_KEY"))).toEqual([]);
});

test.each(FIELDS.filter(isAppSecret))(
  "a user-declared job that lists the secret %s receives it as an environment variable",
  (key) => {
    expect(taskOf(key).templates!.some(({ data, asEnv }) => asEnv && data.includes(`${key}=`))).toBe(true);
  },
);

test.each([...FIELDS.filter((key) => !isAppSecret(key)), "BINGX_BASE_URL", "NOMAD_TOKEN", "NEXT_PUBLIC_API_TOKEN"])(
  "%s is refused as a job's secret, and the error does not suggest declaring it, which would also be refused",
  (key) => {
    expect(() => naming(key)).toThrow(`app.jobs.a.secrets`);
    expect(() => naming(key)).not.toThrow("declare it");
    expect(() => naming(key, { [key]: { required: true } })).toThrow(`app.secrets.${key}`);
  },
);

test("the error for an unknown secret suggests declaring it, and the declared secret is accepted", () => {
  expect(() => naming("NEW_KEY")).toThrow("declare it");
  expect(naming("NEW_KEY", { NEW_KEY: { required: true } }).app!.jobs!.a.secrets).toEqual(["NEW_KEY"]);
});
