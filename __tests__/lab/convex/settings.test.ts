import { readSettings, deriveUploadSigningKey } from "../../../lab/doubles/convex/settings";

const secret = "ab".repeat(32);
const base = { INSTANCE_NAME: "tv-goldviewfx", INSTANCE_SECRET: secret };
const s3 = {
  AWS_REGION: "us-east-1",
  AWS_ACCESS_KEY_ID: "id",
  AWS_SECRET_ACCESS_KEY: "key",
  S3_ENDPOINT_URL: "http://minio:9000",
  AWS_S3_FORCE_PATH_STYLE: "true",
  S3_STORAGE_EXPORTS_BUCKET: "e",
  S3_STORAGE_SNAPSHOT_IMPORTS_BUCKET: "i",
  S3_STORAGE_MODULES_BUCKET: "m",
  S3_STORAGE_FILES_BUCKET: "f",
  S3_STORAGE_SEARCH_BUCKET: "s",
};

test("the Postgres database name is INSTANCE_NAME with hyphens replaced by underscores, and the password stays URL-encoded", () => {
  const settings = readSettings({
    ...base,
    ...s3,
    POSTGRES_URL: "postgres://convex:p%40ss%2Fword@pg:5432",
    POSTGRES_MAX_CONNECTIONS: "48",
    DO_NOT_REQUIRE_SSL: "false",
  });
  expect(settings.postgres).toEqual({
    url: "postgres://convex:p%40ss%2Fword@pg:5432/tv_goldviewfx",
    maxConnections: 48,
    tls: false,
  });
  expect(settings.s3).toMatchObject({
    endpoint: "http://minio:9000",
    buckets: { files: "f", exports: "e", imports: "i" },
  });
  expect(settings.notes).toEqual([]);
});

test("by default, the Convex double connects to Postgres with TLS and at most 128 connections", () => {
  expect(readSettings({ ...base, POSTGRES_URL: "postgres://a:b@c:1" }).postgres).toMatchObject({
    tls: true,
    maxConnections: 128,
  });
});

test.each(Object.keys(s3).filter((key) => !["S3_ENDPOINT_URL", "AWS_S3_FORCE_PATH_STYLE"].includes(key)))(
  "without %s, the Convex double stores files on local disk instead of S3, and a startup note names the missing variable",
  (key) => {
    const settings = readSettings({ ...base, ...s3, [key]: undefined, POSTGRES_URL: "postgres://a:b@c:1" });
    expect(settings.s3).toBeUndefined();
    expect(settings.notes).toEqual([expect.stringContaining(`${key} not set`)]);
  },
);

test("without POSTGRES_URL, the Convex double stores documents on local disk, and a startup note says so", () => {
  const settings = readSettings(base);
  expect(settings.postgres).toBeUndefined();
  expect(settings.notes).toContainEqual(expect.stringContaining("POSTGRES_URL not set"));
});

test.each([
  ["a secret of the wrong length", { INSTANCE_SECRET: "abcd" }, "INSTANCE_SECRET has 4 characters"],
  ["no secret", { INSTANCE_SECRET: undefined }, "it is not set"],
  ["a URL with a path", { POSTGRES_URL: "postgres://a:b@c:1/db" }, "POSTGRES_URL has the path /db"],
  ["a name that no database can have", { INSTANCE_NAME: "Gold View" }, "INSTANCE_NAME"],
  ["an interruption that it does not know", { DOUBLE_IMPORT_FAULTS: "later=3" }, "DOUBLE_IMPORT_FAULTS"],
  ["a need that is neither true nor false", { DOUBLE_NEEDS_DEPLOY: "1" }, "DOUBLE_NEEDS_DEPLOY"],
  ["parts of seconds", { DOUBLE_TABLE_SUMMARIES_AFTER: "1.5" }, "DOUBLE_TABLE_SUMMARIES_AFTER"],
  ["a port that is none", { DOUBLE_API_PORT: "70000" }, "DOUBLE_API_PORT"],
  [
    "a pool of nothing",
    { POSTGRES_URL: "postgres://a:b@c:1", POSTGRES_MAX_CONNECTIONS: "0" },
    "POSTGRES_MAX_CONNECTIONS",
  ],
])(
  "the Convex double refuses an invalid environment variable with an error that describes it (case: %s)",
  (_what, change, message) => {
    expect(() => readSettings({ ...base, ...change })).toThrow(message);
  },
);

test("the double-only options (required deploy, delayed table summaries, import faults) are off unless their DOUBLE_* variable is set", () => {
  expect(readSettings(base)).toMatchObject({
    needsDeploy: false,
    tableSummariesAfter: 0,
    importFaults: {},
    ports: { api: 3210, site: 3211 },
    dataFolder: "/convex/data",
  });
  expect(
    readSettings({
      ...base,
      DOUBLE_NEEDS_DEPLOY: "true",
      DOUBLE_TABLE_SUMMARIES_AFTER: "5",
      DOUBLE_IMPORT_FAULTS: "fail-after=10,pause-ms=2",
    }),
  ).toMatchObject({ needsDeploy: true, tableSummariesAfter: 5, importFaults: { "fail-after": 10, "pause-ms": 2 } });
});

test("the key that signs upload URLs is the same on each start of a Convex instance, and differs from the instance secret", () => {
  const settings = readSettings(base);
  expect(deriveUploadSigningKey(settings)).toEqual(deriveUploadSigningKey(readSettings(base)));
  expect(deriveUploadSigningKey(settings).toString("hex")).not.toBe(secret);
});
