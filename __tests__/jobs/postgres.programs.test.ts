/** The app's database as the job sets it up, on a real Postgres. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { APP_DATABASE, APP_ROLE } from "../../constructs/jobs/postgres";
import { POSTGRES_PATH, postgresMissing, PostgresServer } from "../data/backup/support/postgres-server";
import { describeUnless } from "../systems/terraform/support/terraform";

describeUnless(postgresMissing(), "two replicas that create the app's schema at once", () => {
  let server: PostgresServer;
  beforeAll(async () => {
    server = await PostgresServer.create();
    // The task runs at every start of the job.
    for (let start = 0; start < 2; start++)
      server.createRoles({ CONVEX_DB_PASSWORD: "a", APP_DB_PASSWORD: "b", BACKUP_DB_PASSWORD: "c" });
  });
  afterAll(() => server?.destroy());

  async function race(statement: string) {
    const url = `postgres://${APP_ROLE}:b@127.0.0.1:${server.port}/${APP_DATABASE}`;
    const replica = () =>
      promisify(execFile)("psql", [url, "-c", `${statement}; SELECT pg_sleep(2)`], { env: { PATH: POSTGRES_PATH } });
    return (await Promise.allSettled([replica(), replica()])).filter(({ status }) => status === "rejected");
  }

  test("both succeed", async () => {
    expect(await race("CREATE TABLE IF NOT EXISTS trades (pair text)")).toEqual([]);
    expect(await race("CREATE INDEX IF NOT EXISTS by_pair ON trades (pair)")).toEqual([]);
  });

  test("one fails with a duplicate key error if the event trigger that serializes DDL is dropped", async () => {
    server.sql("DROP EVENT TRIGGER gvfx_serialize_ddl", APP_DATABASE);
    expect(await race("CREATE TABLE IF NOT EXISTS orders (pair text)")).toMatchObject([
      { reason: { stderr: expect.stringContaining("duplicate key") } },
    ]);
  });
});
