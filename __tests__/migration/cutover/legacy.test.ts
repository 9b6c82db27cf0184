/** Tests how a cutover controls the legacy host's processes. An in-memory host interprets the scripts. */
import { Duration } from "../../../contracts/units";
import { createLegacyProcessControl } from "../../../migration/cutover/adapters/legacy";

const b64 = (text: string) => Buffer.from(text).toString("base64");
const WORKER = "bun run src/jobs/worker.ts";

class Host {
  frontend = true;
  /** Start and stop have no effect. */
  stuck = false;
  worker: string | undefined = WORKER;
  workerUrl = "http://100.64.0.21:3210";
  readonly ran: string[] = [];
  run = (script: string): Promise<readonly string[]> => {
    if (script.includes("curl -fsS")) return Promise.resolve(this.frontend ? ["yes"] : []);
    for (const [command, to] of [
      ["start-frontend.sh", true],
      ["stop-frontend.sh", false],
    ] as const) {
      if (!script.includes(command)) continue;
      this.ran.push(command);
      if (!this.stuck) this.frontend = to;
      return Promise.resolve([]);
    }
    return Promise.resolve([
      "free 1000000",
      "process 1 0",
      "process 12 1",
      ...(this.worker
        ? [
            `running worker 12 ${b64(this.worker)}`,
            ...(this.workerUrl ? [`variable worker CONVEX_URL ${b64(this.workerUrl)}`] : []),
            `match worker 12 ${b64(this.worker)} ${b64("/home/trader/app")}`,
          ]
        : []),
      `match worker 99 ${b64(`bun /home/trader/app/src/jobs/worker.ts`)} ${b64("/tmp")}`,
    ]);
  };
}

let host: Host;
let waited: number;
beforeEach(() => ([host, waited] = [new Host(), 0]));
const side = () =>
  createLegacyProcessControl({
    checkout: "/home/trader/app",
    pidFiles: { worker: "w.pid", api: "a.pid" },
    stop: { worker: undefined, api: undefined },
    start: { worker: "w", api: "a" },
    grace: Duration.seconds(1),
    startFrontend: "scripts/start-frontend.sh",
    stopFrontend: "scripts/stop-frontend.sh",
    frontendUrl: "http://127.0.0.1:3000/",
    run: host.run,
    wait: (ms) => Promise.resolve(void (waited += ms)),
  });

test("the legacy worker is identified by its pid file, and a worker process that no pid file names is reported as foreign", async () => {
  expect(await side().worker()).toEqual({
    running: `process 12 (${WORKER})`,
    ours: true,
    underLease: false,
    foreign: ["process 99 (bun /home/trader/app/src/jobs/worker.ts)"],
  });
  host.worker = "/usr/bin/node /usr/local/lib/worker-lease.mjs -- bun run src/jobs/worker.ts";
  expect(await side().worker()).toMatchObject({ ours: true, underLease: true });
  host.worker = "sshd: somebody";
  expect(await side().worker()).toMatchObject({ running: "process 12 (sshd: somebody)", ours: false });
});

test("reports which Convex each running process uses, or unknown if the host does not show it", async () => {
  expect([...(await side().convexUrls())]).toEqual([["worker", "http://100.64.0.21:3210"]]);
  host.workerUrl = "";
  expect([...(await side().convexUrls())]).toEqual([["worker", "unknown"]]);
});

test("the frontend is started and stopped by the environment's commands, unless it is already in that state", async () => {
  await side().start("frontend");
  expect(host.ran).toEqual([]);
  await side().stop("frontend");
  await side().stop("frontend");
  await side().start("frontend");
  expect(host.ran).toEqual(["stop-frontend.sh", "start-frontend.sh"]);
});

test("a frontend start or stop command that exits with 0 but has no effect causes an error after 60 s", async () => {
  host.stuck = true;
  await expect(side().stop("frontend")).rejects.toThrow(/scripts\/stop-frontend\.sh.*http:\/\/127\.0\.0\.1:3000\//);
  host.frontend = false;
  await expect(side().start("frontend")).rejects.toThrow(
    /scripts\/start-frontend\.sh.*http:\/\/127\.0\.0\.1:3000\/.* 60 s/,
  );
  expect(waited).toBe(120_000);
});
