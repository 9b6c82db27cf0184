/** The restore's table fingerprints, on a real Postgres. */
import { SERVER_IDENTITY_SQL, TABLE_FINGERPRINTS_SQL } from "../../contracts/fingerprint-sql";
import { parseFingerprint } from "../../runtime/restore/fingerprint";
import { PostgresServer } from "../data/backup/support/postgres-server";
import { POSTGRES_BIN } from "../data/restore/support/backup-fixture";

(POSTGRES_BIN ? describe : describe.skip)("with a Postgres of this machine", () => {
  let postgres: PostgresServer;
  beforeAll(async () => void (postgres = await PostgresServer.create([])));
  afterAll(() => postgres.destroy());

  const hashOf = (name: string): string | undefined =>
    parseFingerprint(postgres.script(SERVER_IDENTITY_SQL + TABLE_FINGERPRINTS_SQL, "postgres").split("\n")).tables.find(
      (table) => table.name === `postgres.${name}`,
    )?.hash;

  test.each(["gvfx_row", "gvfx_md5", "relation", "row", "md5", "a%I'$query$ b"])(
    "a changed row is noticed if a schema, a table and a column are named %s",
    (name) => {
      const table = `"${name}"."${name}"`;
      postgres.sql(`CREATE SCHEMA "${name}"; CREATE TABLE ${table} AS SELECT 1 AS "${name}", 2005 AS c`, "postgres");
      const before = hashOf(`${name}.${name}`);
      postgres.sql(`UPDATE ${table} SET c = 0`, "postgres");
      expect(before).toMatch(/^[0-9a-f]{32}$/);
      expect(hashOf(`${name}.${name}`)).not.toBe(before);
    },
  );

  test("a table has the hash that 1.3.0 stored for it", () => {
    postgres.sql(
      `CREATE TABLE bars (t timestamptz, dropped int, c numeric, note text, list int[]);
      INSERT INTO bars VALUES ('2027-01-01 00:00Z', 1, 2005.10, 'a, "b"', '{1}'), (NULL, NULL, NULL, '', NULL);
      ALTER TABLE bars DROP COLUMN dropped`,
      "postgres",
    );
    expect(hashOf("public.bars")).toBe("3aa9cd764dbc5aa7b60ce1c1f69cd4cc");
  });
});
