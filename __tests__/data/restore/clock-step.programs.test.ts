/** Restores across a clock step. The step is simulated by rewriting the commit times in a real Postgres's WAL. */
import { cpSync } from "node:fs";
import type { StreamRecoveryPoint } from "../../../contracts/backup-stream";
import { makeBackup } from "./support/backup-fixture";
import { shiftCommitTimes } from "./support/commit-times";
import { at, live, missing, put, restore, storeBase, upload, useNodes } from "./support/stream-fixture";

jest.setTimeout(300_000);
const STEP_MS = 600_000;

(missing ? describe.skip : describe)(`the clock steps ten minutes forward and back${missing}`, () => {
  const marks: Record<string, StreamRecoveryPoint> = {};
  useNodes();
  beforeAll(() => {
    const backup = makeBackup(at(), (server) => {
      const { sql } = server;
      const mark = (ahead = 0): StreamRecoveryPoint => ({
        time: new Date(Date.now() + ahead).toISOString(),
        lsn: sql("SELECT pg_current_wal_flush_lsn()"),
      });
      sql("CREATE TABLE orders AS SELECT generate_series(1, 100) AS id");
      upload(server, "before");
      marks.before = mark();
      sql("SELECT pg_switch_wal(); INSERT INTO orders SELECT generate_series(1, 40)");
      upload(server, "ahead", new Date(Date.now() + STEP_MS));
      marks.ahead = mark(STEP_MS);
      const back = mark();
      marks.back = { ...back, step: `${back.lsn}@${back.time}` };
      const segment = sql("SELECT pg_walfile_name(pg_switch_wal())");
      sql("INSERT INTO orders SELECT generate_series(1, 500)");
      upload(server, "after");
      marks.unnoticed = mark();
      marks.after = { ...marks.unnoticed, step: marks.back.step };
      cpSync(server.receiveWal().wal, live("wal"), { recursive: true });
      expect(shiftCommitTimes(live("wal", segment), STEP_MS)).toBe(2);
    });
    storeBase(backup, backup.seal(), new Date(marks.before.time));
  });

  test.each([
    ["the newest point has every row", "after", undefined, 640, 5],
    ["also if the receiver did not notice the step", "unnoticed", "unnoticed", 640, 5],
    ["rows with future times are restored although no commit follows them", "after", "back", 140, 4],
    ["an earlier time is unaffected", "after", "before", 100, 3],
  ])("restoring after the clock stepped back: %s", async (_, mark, to, rows, references) => {
    put(live("mark.json"), JSON.stringify(marks[mark]));
    const { report } = await restore(...(to ? ["--time", marks[to].time] : ["--node", "server-2"]));
    expect(report).toMatchObject({ verdict: "proven", references });
    expect(report.tables).toContainEqual(expect.objectContaining({ name: "tv_goldviewfx.public.orders", rows }));
    expect(report.warnings.some((warning) => warning.includes("stepped back"))).toBe(to !== "before");
  });

  test("a restore rehearsal fails if the recovery point is in the future, and reports the commits that are newer than it", async () => {
    put(live("mark.json"), JSON.stringify(marks.ahead));
    const { code, report } = await restore("--rehearse");
    expect([code, report.verdict]).toEqual([1, "not proven"]);
    expect(report.warnings.join()).toMatch(/in the future.*2 newer commits/);
  });
});
