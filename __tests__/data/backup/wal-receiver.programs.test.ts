/**
 * Tests the WAL receiver against a real Postgres. The tests share one server and one volume, so each must leave a
 * healthy stream.
 */
import { execFileSync } from "node:child_process";
import { cpSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { BACKUP_ROLE, STREAM_SLOT_PREFIX, WAL_SLOT, walArguments } from "../../../constructs/jobs/postgres";
import { streamIdentitySchema } from "../../../contracts/backup-stream";
import { Size } from "../../../contracts/units";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { POSTGRES_PATH, postgresMissing, PostgresServer } from "./support/postgres-server";
import { BACKUP_PASSWORD, WalReceiver } from "./support/wal-receiver";

jest.setTimeout(90_000);
const PASSWORDS = { CONVEX_DB_PASSWORD: "a", APP_DB_PASSWORD: "b", BACKUP_DB_PASSWORD: BACKUP_PASSWORD };

describeUnless(postgresMissing(), "the WAL receiver", () => {
  let server: PostgresServer;
  let receiver: WalReceiver;
  const restored: PostgresServer[] = [];

  beforeAll(async () => {
    const small = ["-c", "min_wal_size=32MB", "-c", "max_wal_size=32MB"];
    server = await PostgresServer.create([...walArguments(Size.mebibytes(64)), ...small]);
    server.createRoles(PASSWORDS);
    server.sql("CREATE TABLE orders (note text)");
    receiver = new WalReceiver(server.port);
    await receiver.start();
  });
  afterAll(async () => {
    await receiver?.destroy();
    for (const other of restored) await other.stop();
    await server?.destroy();
  });

  // Write a logical decoding message to the WAL. A row's text might not be searchable, because page images are
  // compressed.
  const write = (note: string, on = server) => on.sql(`SELECT pg_logical_emit_message(true, 'test', '${note}')`);
  const nextSegment = (on = server) => on.sql("INSERT INTO orders VALUES ('x'); SELECT pg_switch_wal()");
  const slots = () => server.sql("SELECT slot_name FROM pg_replication_slots ORDER BY 1").split("\n");
  const wal = (stream = receiver.current) => join(receiver.streams, stream, "wal");
  const received = (note: string, stream = receiver.current) =>
    readdirSync(wal(stream)).some((name) => readFileSync(join(wal(stream), name)).includes(note));

  async function expectContinues(disturb: () => Promise<void>, note: string): Promise<void> {
    const [stream, broken] = [receiver.current, receiver.read("broken")];
    await disturb();
    write(note);
    await receiver.waitForNextMark();
    expect(received(note)).toBe(true);
    expect([receiver.current, receiver.read("broken")]).toEqual([stream, broken]);
    await receiver.waitUntil("no problem", () => receiver.read("problem") === undefined);
  }

  /**
   * Runs `disturb` and waits for a new stream. Returns why the previous stream ended, and whether that causes an alert.
   */
  async function expectNewStream(disturb: () => Promise<void>): Promise<{ reason?: string; pages: boolean }> {
    const [stream, broken] = [receiver.current, receiver.read("broken")];
    await disturb();
    await receiver.waitUntil("a new stream", () => receiver.current > stream);
    await receiver.waitForNextMark();
    return { reason: receiver.read(stream, "ended"), pages: receiver.read("broken") !== broken };
  }

  test("starts a stream in a folder that only its owner can access, and advances the recovery point even while Postgres is idle", async () => {
    const first = await receiver.waitForNextMark();
    expect((await receiver.waitForNextMark()).time > first.time).toBe(true);
    expect(streamIdentitySchema.parse(JSON.parse(receiver.read(receiver.current, "stream.json")!))).toMatchObject({
      id: receiver.current,
      systemIdentifier: server.sql("SELECT system_identifier FROM pg_control_system()"),
      timeline: 1,
    });
    expect(statSync(receiver.streams).mode & 0o777).toBe(0o700);
    expect(server.sql("SELECT sync_state FROM pg_stat_replication WHERE state = 'streaming'")).toBe("async");
    expect(receiver.read("broken")).toBeUndefined();
  });

  test("advances the recovery point only once the WAL of all earlier commits is received and the object mirror has caught up", async () => {
    nextSegment();
    write("before-the-mark");
    const committed = server.sql("SELECT pg_current_wal_flush_lsn()");
    const mark = await receiver.waitForNextMark();
    expect(received("before-the-mark")).toBe(true);
    expect(server.sql(`SELECT '${mark.lsn}'::pg_lsn >= '${committed}'`)).toBe("t");
    write("objects-unknown");
    await pause(1_200);
    expect(receiver.mark()).toEqual(mark);
  });

  test("moves the recovery point with a clock that steps ten minutes forward and back, and records the step across restarts", async () => {
    const future = new Date(Date.now() + 600_000).toISOString();
    receiver.writeObjectsUntil(future);
    await receiver.waitUntil("a mark in the future", () => receiver.mark()?.time === future);
    expect(receiver.mark()!.step).toBeUndefined();
    const { time, lsn, step } = await receiver.waitForNextMark();
    expect(step).toBe(`${lsn}@${time}`);
    await receiver.stop();
    await receiver.start();
    expect((await receiver.waitForNextMark()).step).toBe(step);
  });

  test("continues the same stream after it is restarted, even if the oldest WAL segment was deleted meanwhile", () =>
    expectContinues(async () => {
      await receiver.stop();
      rmSync(join(wal(), readdirSync(wal()).sort()[0]));
      nextSegment();
      await receiver.start();
    }, "after-own-restart"));

  test("resumes after a crash of Postgres", () =>
    expectContinues(async () => {
      await server.stop("SIGQUIT");
      await server.start();
    }, "after-crash"));

  test("does not advance the recovery point while its connection hangs, then reconnects; a hung connection delays Postgres's shutdown by under 20 s", () =>
    expectContinues(async () => {
      const mark = receiver.mark();
      receiver.hangConnections();
      write("never-sent");
      receiver.writeObjectsUntil(new Date().toISOString());
      await receiver.waitUntil("the timeout", () => /has not answered/.test(receiver.read("problem") ?? ""));
      expect(receiver.mark()).toEqual(mark);
      await receiver.waitForNextMark();
      receiver.hangConnections();
      const began = Date.now();
      await server.stop();
      // Postgres' default wal_sender_timeout would delay the shutdown by a minute.
      expect(Date.now() - began).toBeLessThan(20_000);
      await server.start();
    }, "after-hang"));

  test("pauses when free disk space nears the reserve, reports that the disk is nearly full, and resumes once there is space", () =>
    expectContinues(async () => {
      receiver.setFreeSpace(2_100);
      await receiver.waitUntil("the pause", () => /disk is nearly full/.test(receiver.read("problem") ?? ""));
      await receiver.waitUntil("no WAL sender", () => server.sql("SELECT count(*) FROM pg_stat_replication") === "0");
      write("while-paused");
      expect(received("while-paused")).toBe(false);
      receiver.setFreeSpace(3_000);
    }, "after-pause"));

  test("blocks no writes or checkpoints while frozen; Postgres limits pg_wal, so the receiver reports a broken chain and starts a new stream", async () => {
    const ended = await expectNewStream(async () => {
      // The following calls block the event loop, so the proxy accepts no new connections either.
      receiver.hangConnections();
      for (let segments = 0; segments < 12; segments++) nextSegment();
      server.sql("SET statement_timeout = '30s'; CHECKPOINT");
      expect(Number(server.sql("SELECT sum(size) FROM pg_ls_waldir()"))).toBeLessThanOrEqual(Size.mebibytes(96).bytes);
    });
    expect(ended).toEqual({ reason: expect.stringContaining("maxSlotWal"), pages: true });
    expect(receiver.read("broken")).toMatch(/^\d{4}-\d\d-\d\dT[\d:]{8}Z the receiver fell behind/);
    expect(slots()).toEqual([`${STREAM_SLOT_PREFIX}${receiver.current}`, WAL_SLOT]);
  });

  test("reports a broken WAL chain and starts a new stream if a received WAL segment is missing", async () => {
    const ended = await expectNewStream(async () => {
      nextSegment();
      nextSegment();
      write("x");
      await receiver.waitForNextMark();
      await receiver.stop();
      rmSync(join(wal(), readdirSync(wal()).sort()[1]));
      await receiver.start();
    });
    expect(ended).toEqual({ reason: expect.stringMatching(/segment \w{24} is missing/), pages: true });
  });

  test("reports a broken WAL chain and starts a new stream if its replication slots were dropped", async () => {
    const ended = await expectNewStream(async () => {
      await receiver.stop();
      await receiver.waitUntil("no WAL sender", () => server.sql("SELECT count(*) FROM pg_stat_replication") === "0");
      server.sql("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots");
      await receiver.start();
    });
    expect(ended).toEqual({ reason: expect.stringContaining("no longer exist"), pages: true });
  });

  test("leaves no old slot retaining WAL after the backup volume is replaced; rerunning Postgres role setup drops that slot", async () => {
    await receiver.stop();
    rmSync(receiver.streams, { recursive: true });
    // Wait so that the new stream gets a different id: ids are timestamps with a resolution of one second.
    await pause(1_000);
    await receiver.start();
    await receiver.waitForNextMark();
    expect(server.sql("SELECT slot_name FROM pg_replication_slots WHERE restart_lsn IS NOT NULL")).toBe(WAL_SLOT);
    server.createRoles(PASSWORDS);
    expect(slots()).toEqual([`${STREAM_SLOT_PREFIX}${receiver.current}`, WAL_SLOT]);
  });

  test("starts a new stream after each database restore or undo, even on the same Postgres timeline, without raising an alert", async () => {
    const base = join(server.root, "base");
    const source = `host=127.0.0.1 port=${server.port} user=${BACKUP_ROLE}`;
    execFileSync("pg_basebackup", ["-d", source, "-D", base, "--checkpoint=fast", "--no-sync"], {
      env: { PATH: POSTGRES_PATH, PGPASSWORD: BACKUP_PASSWORD },
    });
    const restore = async (name: string, settings: string): Promise<PostgresServer> => {
      const folder = join(server.root, name);
      cpSync(base, folder, { recursive: true });
      writeFileSync(join(folder, "recovery.signal"), "");
      writeFileSync(join(folder, "postgresql.auto.conf"), `restore_command = 'false'\nhot_standby = off\n${settings}`);
      restored.push(await server.startOnFolder(folder));
      return restored.at(-1)!;
    };
    const switchTo = async (other: PostgresServer, note: string): Promise<string | undefined> => {
      const previous = receiver.current;
      const { reason, pages } = await expectNewStream(async () => {
        await receiver.stop();
        // Advance the other server past the previous stream's LSN, so that the receiver cannot detect the switch from
        // the LSN alone.
        const target = receiver.mark()!.lsn;
        while (other.sql(`SELECT pg_current_wal_flush_lsn() > '${target}'`) !== "t") nextSegment(other);
        write(note, other);
        receiver.port = other.port;
        await receiver.start();
      });
      expect([pages, received(note, previous), received(note)]).toEqual([false, false, true]);
      return reason;
    };
    const first = await restore("first", "");
    const second = await restore("second", "recovery_target = 'immediate'\nrecovery_target_action = 'promote'\n");
    expect(await switchTo(first, "first-restore")).toContain("timeline 2 after 1");
    expect(await switchTo(second, "second-restore")).toContain("another data folder");
    expect(await switchTo(first, "after-undo")).toContain("another data folder");
    expect(receiver.log).not.toContain(BACKUP_PASSWORD);
  });
});
