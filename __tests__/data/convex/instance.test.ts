import { ConvexFake, KEY } from "./support/convex-fake";

let fake: ConvexFake;
beforeEach(async () => (fake = await new ConvexFake().start()));
afterEach(() => fake.close());

const rows = (count: number) => Array.from({ length: count }, (_, i) => ({ _id: `k${i}`, n: BigInt(i) }));

test("counting the documents of each table retries until the backend's counts are ready", async () => {
  fake.tables.set("b", rows(2)).set("a", []);
  fake.uncountedFor = 3;
  expect([...(await fake.instance().counts())]).toEqual([
    ["a", 0],
    ["b", 2],
  ]);
  expect(fake.requested.filter((line) => line.includes("tableSize"))).toHaveLength(5);
});

test("counting documents fails as unavailable if the backend's table summaries never become ready", async () => {
  fake.tables.set("a", []);
  fake.uncountedFor = Infinity;
  await expect(fake.instance().count("a")).rejects.toMatchObject({
    reason: "unavailable",
    message: expect.stringContaining("500ms (TableSummariesUnavailable)"),
  });
});

test("documents are paginated, in either order, with their value types preserved", async () => {
  fake.tables.set("t", rows(2_500));
  const seen = async (order: "asc" | "desc") => {
    const ids: unknown[] = [];
    for await (const { n } of fake.instance().documents("t", order)) ids.push(n);
    return ids;
  };
  expect(await seen("asc")).toEqual(rows(2_500).map(({ n }) => n));
  expect(await seen("desc")).toEqual(
    rows(2_500)
      .map(({ n }) => n)
      .reverse(),
  );
});

test("a page of documents that is too large is requested again with fewer rows, and no row is lost or duplicated", async () => {
  fake.tables.set("t", rows(700));
  fake.pageLimit = 3_000;
  const ids: unknown[] = [];
  for await (const { _id } of fake.instance().documents("t")) ids.push(_id);
  expect(ids).toEqual(rows(700).map(({ _id }) => _id));
});

test("the error for a rejected admin key suggests gvfx data admin-key for that deployment, and does not contain the key", async () => {
  const wrong = KEY.slice(0, -1) + (KEY.endsWith("0") ? "1" : "0");
  const failure = await fake
    .instance({ key: wrong })
    .tables()
    .catch((error: Error) => error);
  expect(failure).toMatchObject({ reason: "key-refused" });
  expect((failure as Error).message).toContain("gvfx data admin-key --side nomad");
  expect((failure as Error).message).not.toContain(wrong);
});

test("the error for a failed admin request names the status and the path, and does not contain the admin key", async () => {
  const failure = await fake
    .instance()
    .admin(`/api/import/upload_part?uploadToken=none&partNumber=1`, new Uint8Array(3))
    .catch((error: Error) => error);
  expect((failure as Error).message).toMatch(/ 500 .*\/api\/import\/upload_part: InternalServerError/);
  expect((failure as Error).message).not.toContain(KEY);
});

test("a query is retried while the backend is down; a mutation is not, because it may have been applied", async () => {
  fake.tables.set("ingestion_runs", []);
  fake.downFor = 2;
  await expect(fake.instance().tables()).resolves.toEqual(["ingestion_runs"]);
  fake.downFor = 1;
  await expect(fake.instance().call("mutation", "ingestion_runs:complete", { id: "x" })).rejects.toMatchObject({
    reason: "unavailable",
  });
  expect(fake.requested.filter((line) => line === "ingestion_runs:complete")).toHaveLength(1);
});

test("a query is retried while the backend's database is down", async () => {
  fake.tables.set("a", []);
  fake.failsOn = () => fake.requested.length <= 2;
  await expect(fake.instance().tables()).resolves.toEqual(["a"]);
});

test("calling a Convex function that is not deployed fails with the specific reason no-function", async () => {
  fake.deployed = false;
  await expect(fake.instance().call("query", "storage:getFileUrl", { storageId: "x" })).rejects.toMatchObject({
    reason: "no-function",
  });
});

test("a stored file is hashed while it streams; a missing file gives undefined", async () => {
  const row = fake.store("f1", Buffer.from("hello"));
  const { internalId } = fake.files.get("f1")!;
  expect(await fake.instance().hashFile(internalId)).toEqual({ sha256: row.sha256, size: 5 });
  expect(await fake.instance().hashFile("unknown")).toBeUndefined();
  fake.files.get("f1")!.content = undefined;
  expect(await fake.instance().hashFile(internalId)).toBeUndefined();
});
