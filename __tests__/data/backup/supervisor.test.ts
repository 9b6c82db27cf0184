/** Tests the stream supervisor's status updates and forced base backups against a double of Nomad. */
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import {
  CURRENT_STREAM_FILE,
  IMPORT_LAG_DEADLINE_FILE,
  STREAM_FILES,
  STREAM_REPORT_SECONDS,
  STREAM_STATUS_VARIABLE,
  type StreamStatus,
} from "../../../contracts/backup-stream";
import { StreamSupervisor } from "../../../runtime/backup/supervisor";

const START = Date.parse("2026-01-01T00:00:00Z");
const job = (ID: string, Status = "running", ParentID = "") => ({ ID, ParentID, Status, Stop: false });

let server: Server;
let root: string;
let seconds: number;
let supervisor: StreamSupervisor;
let mirrorProblem: string | undefined;
let fixture: {
  down: "nomad" | undefined;
  jobs: ReturnType<typeof job>[];
  published: StreamStatus[];
  /** Simulated times, in seconds, at which the supervisor forced a backup run. */
  forced: number[];
};

const now = () => START + seconds * 1000;
const iso = () => new Date(now()).toISOString();
const write = (name: string, content: string) => writeFileSync(join(root, name), `${content}\n`);
const writeMark = () => write(`a/${STREAM_FILES.mark}`, JSON.stringify({ time: iso(), lsn: "0/1" }));

function restart(): void {
  const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  supervisor = new StreamSupervisor(
    {
      environment: "test",
      namespace: "gvfx",
      buckets: [],
      objectstore: address,
      markerBucket: "marker",
      streamsFolder: root,
      reserveBytes: 0,
      maxLagMs: 120_000,
      statusVariable: STREAM_STATUS_VARIABLE,
      backupJob: "gvfx-backup",
      dataJobs: ["gvfx-postgres"],
    },
    { address, token: "token" },
    { now, log: () => {}, mirrorProblem: () => mirrorProblem },
  );
}

/** Advances the simulated clock to `end` in increments of `step` seconds, and calls `tick` after each increment. */
async function tickUntil(end: number, step: number, tick: () => Promise<void>): Promise<void> {
  for (; seconds + step <= end; await tick()) seconds += step;
}

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), "gvfx-streams-"));
  mkdirSync(join(root, "a"));
  write(CURRENT_STREAM_FILE, "a");
  seconds = 0;
  mirrorProblem = undefined;
  const jobs = [job("gvfx-backup"), job("gvfx-backup-stream"), job("gvfx-postgres")];
  fixture = { down: undefined, jobs, published: [], forced: [] };
  server = createServer(async (request, response) => {
    const { pathname, searchParams } = new URL(request.url!, "http://double");
    const body = await text(request);
    if (fixture.down) response.statusCode = 503;
    else if (pathname === `/v1/var/${STREAM_STATUS_VARIABLE}`) fixture.published.push(JSON.parse(body).Items);
    else if (pathname === "/v1/job/gvfx-backup/periodic/force") fixture.forced.push(seconds);
    else response.write(JSON.stringify(fixture.jobs.filter(({ ID }) => ID.startsWith(searchParams.get("prefix")!))));
    response.end();
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  restart();
});
afterEach(() => {
  server.close();
  rmSync(root, { recursive: true });
});

describe("the WAL stream's status", () => {
  test("is published periodically, and immediately when the stream gets its first recovery point or its base backup", async () => {
    await supervisor.publishStatus();
    await tickUntil(2 + STREAM_REPORT_SECONDS, 1, () => {
      writeMark();
      if (seconds === 2) write(`a/${STREAM_FILES.base}`, "run");
      return supervisor.publishStatus();
    });
    const times = fixture.published.map(({ reportedAt }) => (Date.parse(reportedAt!) - START) / 1000);
    expect(times).toEqual([0, 1, 2, 2 + STREAM_REPORT_SECONDS]);
    expect(fixture.published.at(-1)).toEqual({ reportedAt: iso(), stream: "a", until: iso(), base: "run" });
  });

  test("names the reason why the recovery point does not advance, such as a stalled task, an ended stream or an unreachable Postgres", () => {
    writeMark();
    seconds = 30;
    expect(supervisor.status().problem).toContain("task mirror");
    write(`a/${STREAM_FILES.objectsUntil}`, iso());
    expect(supervisor.status().problem).toContain("task wal");
    mirrorProblem = "no room";
    expect(supervisor.status().problem).toBe("no room");
    write(`a/${STREAM_FILES.ended}`, "the slot is lost");
    expect(supervisor.status().problem).toContain("the slot is lost");
    rmSync(join(root, CURRENT_STREAM_FILE));
    expect(supervisor.status()).toEqual({ reportedAt: iso(), problem: expect.stringContaining("no stream") });
    write("problem", "Postgres is unreachable");
    expect(supervisor.status().problem).toBe("Postgres is unreachable");
  });
});

describe("a break in the WAL chain", () => {
  test("is published in the stream's status immediately, with its time and cause", async () => {
    await supervisor.publishStatus();
    write("broken", `${iso()} the slot is lost`);
    await supervisor.publishStatus();
    expect(fixture.published[1]).toMatchObject({ brokenAt: iso(), broken: "the slot is lost" });
  });

  test("is not reported for a stream that ended as expected", () => {
    write(`a/${STREAM_FILES.ended}`, "restored");
    expect(supervisor.status().brokenAt).toBeUndefined();
  });
});

describe("the lag of the WAL stream's recovery point", () => {
  const tick = () => supervisor.checkLag();
  const isLate = () => supervisor.status().late !== undefined;

  test.each([
    ["its window ends", 900, () => {}],
    ["the receiver fails", 500, () => write("problem", "the disk is full")],
  ])("is not reported as excessive while a data import causes it, until %s", async (_, until, change) => {
    writeMark();
    write(IMPORT_LAG_DEADLINE_FILE, String(Date.parse(iso()) / 1_000 + 600));
    await tickUntil(300, 20, tick);
    expect(isLate()).toBe(false);
    change();
    await tickUntil(until, 20, tick);
    expect(isLate()).toBe(true);
  });

  test.each([
    ["a mark that stays in the future", () => {}, /in the future/],
    ["a stall", writeMark, /task mirror/],
  ])("after the clock stepped ten minutes forward and back, %s is reported", async (_, afterStep, problem) => {
    seconds = 600;
    writeMark();
    await tick();
    seconds = 0;
    afterStep();
    await tickUntil(200, 20, tick);
    expect(supervisor.status().problem).toMatch(problem);
    expect(isLate()).toBe(true);
    writeMark();
    await tick();
    expect(isLate()).toBe(false);
  });

  test.each([undefined, "nomad"] as const)(
    "is reported as late from when it exceeds maxLag until the stream recovers, across a supervisor restart (service that is down: %s)",
    async (down) => {
      fixture.down = down;
      writeMark();
      await tickUntil(120, 20, tick);
      expect(isLate()).toBe(false);
      await tickUntil(200, 20, tick);
      restart();
      await tickUntil(400, 20, tick);
      expect(isLate()).toBe(true);
      await tickUntil(440, 20, () => (writeMark(), tick()));
      expect(isLate()).toBe(false);
    },
  );

  test("is measured from when Postgres runs again after a stop, even if the stream has no recovery point yet", async () => {
    fixture.jobs[2] = { ...job("gvfx-postgres", "dead"), Stop: true };
    await tickUntil(600, 20, tick);
    fixture.jobs[2] = job("gvfx-postgres");
    await tickUntil(720, 20, tick);
    expect(isLate()).toBe(false);
    await tickUntil(740, 20, tick);
    expect(isLate()).toBe(true);
  });
});

describe("a base backup", () => {
  const tick = () => (writeMark(), supervisor.ensureBaseBackup());

  test("is triggered once the WAL stream has a recovery point, and retried with backoff until a backup run produces one", async () => {
    await supervisor.ensureBaseBackup();
    await tickUntil(480, 30, tick);
    expect(fixture.forced).toEqual([30, 90, 210, 450]);
    write(`a/${STREAM_FILES.base}`, "run");
    await tickUntil(1_200, 120, tick);
    expect(fixture.forced).toHaveLength(4);
    rmSync(join(root, "a", STREAM_FILES.base));
    await tick();
    expect(fixture.forced).toHaveLength(5);
  });

  test.each(["pending", "running"])(
    "is not triggered by the supervisor while another backup run is %s",
    async (status) => {
      fixture.jobs.push(job("gvfx-backup/periodic-1", status, "gvfx-backup"));
      await tickUntil(60, 30, tick);
      fixture.jobs[3].Status = "dead";
      await tickUntil(90, 30, tick);
      expect(fixture.forced).toEqual([90]);
    },
  );

  test("is not triggered by the supervisor for a WAL stream that has ended", async () => {
    write(`a/${STREAM_FILES.ended}`, "the disk is full");
    await tick();
    expect(fixture.forced).toEqual([]);
  });

  test("is not triggered by the supervisor if Nomad cannot list the backup runs, or the backup job is stopped", async () => {
    fixture.down = "nomad";
    await expect(tick()).rejects.toThrow("503");
    fixture.down = undefined;
    fixture.jobs[0].Stop = true;
    await tick();
    expect(fixture.forced).toEqual([]);
  });
});
