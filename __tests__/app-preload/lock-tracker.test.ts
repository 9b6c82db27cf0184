/** The record of a process's ingest locks, with scripted answers of Convex. */
import { IngestLockTracker } from "../../runtime/app-preload/lock-tracker";

const run = (id: string, feed: string, started_at = "T1") => ({ id, feed, started_at, source_type: "bingx" });
const NONE = { held: [], dropped: [], acquiring: [] };

function createTracker(isWorker = true) {
  const saved: object[] = [];
  const sent: unknown[] = [];
  let answer: unknown;
  const send = new IngestLockTracker(isWorker, (locks) => saved.push(locks)).wrap(async (_, init) => {
    sent.push(init?.body);
    return answer instanceof Error ? Promise.reject(answer) : Response.json({ value: answer });
  });
  /** Returns the value that the app receives. */
  async function mutate(name: string, args: object, value: unknown): Promise<unknown> {
    answer = value;
    const body = JSON.stringify({ path: `ingestion_runs:${name}`, args });
    return send("http://convex.invalid", { body }).then(
      async (response) => ((await response.json()) as { value: unknown }).value,
      String,
    );
  }
  const acquire = (lock: object) => mutate("startIfIdle", { source_type: "bingx" }, { created: true, run: lock });
  return { saved, sent, send, mutate, acquire };
}

test.each([undefined, {}, { body: Buffer.from("bytes") }, { body: '{"path":"ingestion_runs:list"}' }])(
  "a fetch with the options %j is not an ingestion lock request, so it is forwarded and no lock is recorded",
  async (init) => {
    const { send, sent, saved } = createTracker();
    await send("http://convex.invalid", init);
    expect([sent, saved]).toEqual([[init?.body], []]);
  },
);

test.each([
  ["startIfIdle", { created: true, run: run("1", "candles") }, ["bingx/T1"]],
  ["create", run("1", "candles"), ["bingx/T1"]],
  ["startIfIdle", { created: false, run: run("1", "candles") }, []],
  ["startIfIdle", undefined, []],
  ["startIfIdle", new Error("unreachable"), []],
])(
  "the lock request %s is recorded before it is sent, and after the response %j the held locks are %j",
  async (name, value, held) => {
    const { mutate, saved } = createTracker();
    expect(await mutate(name, [{ source_type: "bingx" }], value)).toEqual(
      value instanceof Error ? String(value) : value,
    );
    expect(saved).toEqual([
      { ...NONE, acquiring: ["bingx"] },
      { ...NONE, held },
    ]);
  },
);

test.each([
  [true, "schedule"],
  [false, "manual"],
])(
  "only the worker may start an ingestion run with the trigger 'schedule' (is worker: %s, trigger sent: %s)",
  async (isWorker, trigger) => {
    const { mutate, sent } = createTracker(isWorker);
    await mutate("create", [{ trigger: "schedule" }], undefined);
    expect(JSON.parse(String(sent[0])).args).toEqual([{ trigger }]);
  },
);

test("an ingestion lock request is not sent to Convex if saving the local record of it fails", async () => {
  const send = jest.fn();
  const tracked = new IngestLockTracker(true, () => {
    throw new Error("disk full");
  }).wrap(send);
  const body = '{"path":"ingestion_runs:create","args":{}}';
  await expect(tracked("http://convex.invalid", { body })).rejects.toThrow("disk full");
  expect(send).not.toHaveBeenCalled();
});

test("an ingestion is recorded as held until its last feed lock is released; releasing another process's lock changes nothing", async () => {
  const { acquire, mutate, saved } = createTracker();
  for (const lock of [run("1", "candles"), run("2", "trades")]) await acquire(lock);
  saved.length = 0;
  for (const id of ["other", "2", "1"]) expect(await mutate("complete", { id }, { id })).toEqual({ id });
  expect(saved).toEqual([{ ...NONE, held: ["bingx/T1"] }, NONE]);
});

test.each([undefined, new Error("unreachable")])(
  "if releasing an ingestion lock fails with %s, that ingestion is recorded as dropped, and the others as still held",
  async (value) => {
    const { acquire, mutate, saved } = createTracker();
    for (const lock of [run("1", "candles"), run("2", "trades"), run("3", "funding", "T2")]) await acquire(lock);
    await mutate("complete", { id: "1" }, value);
    expect(saved.at(-1)).toEqual({ ...NONE, held: ["bingx/T2"], dropped: ["bingx/T1"] });
    await mutate("complete", { id: "2" }, {});
    expect(saved.at(-1)).toMatchObject({ dropped: ["bingx/T1"] });
  },
);

test("a late response to a lock release does not remove the record of a newer lock on the same feed", async () => {
  const answers: ((value: object) => void)[] = [];
  let locks: object | undefined;
  const send = new IngestLockTracker(true, (saved) => (locks = saved)).wrap(
    () => new Promise((resolve) => answers.push((value) => resolve(Response.json({ value })))),
  );
  const mutate = (name: string) => send("", { body: `{"path":"ingestion_runs:${name}","args":{"id":"1"}}` });
  await Promise.all([mutate("create"), answers[0](run("1", "candles"))]);
  const release = mutate("complete");
  await Promise.all([mutate("create"), answers[2](run("2", "candles", "T2"))]);
  await Promise.all([release, answers[1]({})]);
  expect(locks).toEqual({ ...NONE, held: ["bingx/T2"] });
});
