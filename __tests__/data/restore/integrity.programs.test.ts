/** Runs the relation check against a real Postgres. damage.programs.test.ts plants the defects that it finds. */
import { spawnSync } from "node:child_process";
import { CHECK_PAGES_SCRIPT, CHECK_RELATIONS_SCRIPT } from "../../../constructs/jobs/postgres-integrity";
import { quoteSqlIdentifier } from "../../../contracts/sql";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { POSTGRES_PATH, postgresMissing, PostgresServer } from "../backup/support/postgres-server";

describeUnless(postgresMissing(), "the integrity checks of a restored Postgres", () => {
  test("leave each database's installed extensions unchanged, and fail if the server is not available", async () => {
    const server = await PostgresServer.create();
    const env = { PATH: POSTGRES_PATH, PGHOST: server.root, PGPORT: String(server.port), PGDATA: server.data };
    const run = (script: string, ...args: string[]): number | null =>
      spawnSync("sh", ["-c", script, "sh", ...args], { env }).status;
    try {
      server.sql('CREATE DATABASE "two words"');
      for (const name of ["a=b|C.d", "two\nlines", 'it\'s "é" 100%', "postgresql://x"])
        server.sql(`CREATE DATABASE ${quoteSqlIdentifier(name)}`);
      server.sql("CREATE EXTENSION amcheck");
      expect(run(CHECK_RELATIONS_SCRIPT, "--heapallindexed")).toBe(0);
      const count = (database: string): string =>
        server.sql("SELECT count(*) FROM pg_extension WHERE extname = 'amcheck'", database);
      expect(["postgres", "template1", "two words"].map(count)).toEqual(["1", "0", "0"]);
    } finally {
      await server.destroy();
    }
    expect([run(CHECK_RELATIONS_SCRIPT), run(CHECK_PAGES_SCRIPT)]).toEqual([2, 1]);
  }, 120_000);
});
