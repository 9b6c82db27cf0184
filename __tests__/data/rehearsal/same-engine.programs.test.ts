/** The rehearsal job and `gvfx data restore` recover one backup, with real restic and Postgres. */
import { cpSync, rmSync } from "node:fs";
import type { StreamRecoveryPoint } from "../../../contracts/backup-stream";
import { ServicesDouble } from "../backup/support/services-double";
import { makeBackup } from "../restore/support/backup-fixture";
import { shiftCommitTimes } from "../restore/support/commit-times";
import {
  at,
  live,
  missing,
  restore,
  storeBase,
  storeStream,
  upload,
  useNodes,
} from "../restore/support/stream-fixture";
import { runRehearsalJob } from "./support/rehearsal-job";

(missing ? describe.skip : describe)(`commits that are out of order around the recovery point${missing}`, () => {
  const services = new ServicesDouble();
  let mark: StreamRecoveryPoint;
  /** WAL positions before and after the last transaction that precedes the recovery point. */
  let bounds: number[];
  const position = (lsn: string): number => parseInt(lsn.split("/")[1], 16);

  useNodes();
  beforeAll(async () => {
    await services.start();
    const backup = makeBackup(at(), (server) => {
      const { sql } = server;
      const flushed = (): string => sql("SELECT pg_current_wal_flush_lsn()");
      const before = flushed();
      upload(server, "u-3");
      bounds = [before, flushed()].map(position);
      // This row commits just after the recovery point, so its object has not been mirrored.
      const now = sql(`SELECT floor(extract(epoch FROM clock_timestamp()) * 1000);
        INSERT INTO documents_1 VALUES ('u-4', 0, '{"storageKey":"u-4"}')`);
      const time = new Date(Number(now)).toISOString();
      // A concurrent transaction has read the clock before the recovery point, but reaches the WAL later.
      sql("SELECT pg_switch_wal(); SELECT pg_current_xact_id()");
      const segment = sql("SELECT pg_walfile_name(pg_switch_wal())");
      sql("CHECKPOINT");
      const { lsn, wal } = server.receiveWal();
      mark = { time, lsn };
      cpSync(wal, live("wal"), { recursive: true });
      expect(shiftCommitTimes(live("wal", segment), Date.parse(time) - Date.now())).toBe(1);
    });
    storeBase(backup, backup.seal(), new Date(mark.time));
    storeStream(mark);
    rmSync(live(), { recursive: true });
  }, 120_000);
  afterAll(() => services.stop());

  test("end a rehearsal and a restore at the same commit: the last one before the first that is too new", async () => {
    const { report } = await restore();
    expect(report).toMatchObject({ verdict: "proven", recoveryPoint: mark.time, references: 3 });
    const { lsn } = report.replay!.lastCommit!;
    expect(position(lsn)).toBeGreaterThan(bounds[0]);
    expect(position(lsn)).toBeLessThan(bounds[1]);

    const { log } = await runRehearsalJob(at("server-2/gvfx-backup"), services.url);
    expect(services.variable!.Items).toMatchObject({ localRecoveryPoint: mark.time });
    expect(log).toContain(`recovered to ${lsn}`);
  }, 120_000);
});
