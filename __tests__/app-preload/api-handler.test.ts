/** The marker by which a drain sees the API's writes, on a fake clock. */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DEFAULT_GATEWAY_TIMEOUT } from "../../contracts/http";
import { RL_SERVICE_WRITES } from "../../contracts/http-writes";
import { wrapApiHandler } from "../../runtime/app-preload/api-handler";
import { APP_STATUS_REPORT_HTTP_PATH } from "../../runtime/shared/work-report";
import { clock, useFakeClock } from "./support/app-double";

useFakeClock(0);
let root: string;
beforeEach(() => void (root = mkdtempSync(join(tmpdir(), "gvfx-handler-"))));
afterEach(() => rmSync(root, { recursive: true }));

function createApi(folder = join(root, "task/work")) {
  const pending: ((response: Response | Promise<never>) => void)[] = [];
  const handle = wrapApiHandler(() => new Promise((resolve) => pending.push(resolve)), folder);
  return {
    handle,
    isBusy: () => existsSync(join(folder, "busy")),
    /** Starts a request, and returns the function that ends it. */
    begin(method: string, path = "/risk-limits") {
      const response = handle(new Request(`http://api${path}`, { method }), undefined);
      const resolve = pending.at(-1)!;
      return (answer: Response | Promise<never> = new Response()) => (resolve(answer), response);
    },
  };
}

test("on startup the API wrapper deletes a stale busy marker file, and reports the held ingestion locks without calling the app", async () => {
  writeFileSync(join(root, "busy"), "");
  const { handle, isBusy } = createApi(root);
  const response = await handle(new Request(`http://api${APP_STATUS_REPORT_HTTP_PATH}`), undefined);
  expect([isBusy(), await response.json()]).toEqual([false, { held: [], dropped: [], acquiring: [], problems: {} }]);
});

test.each(["GET", "HEAD", "OPTIONS"])("a %s request does not mark the API as busy", async (method) => {
  const { begin, isBusy } = createApi();
  const [end, answer] = [begin(method), new Response()];
  expect(isBusy()).toBe(false);
  expect(await end(answer)).toBe(answer);
});

test("the API's busy marker file exists until the last concurrent write request has ended, even if that request fails", async () => {
  const { begin, isBusy } = createApi();
  const [first, second] = [begin("POST"), begin("PATCH")];
  await first();
  expect(isBusy()).toBe(true);
  await expect(second(Promise.reject(new Error("failed")))).rejects.toThrow("failed");
  expect([isBusy(), clock.countTimers()]).toEqual([false, 0]);
});

test("a write request still returns 200 if the API's busy marker file was deleted while it ran", async () => {
  const end = createApi(root).begin("POST");
  rmSync(join(root, "busy"));
  expect((await end()).status).toBe(200);
});

test.each([
  ["/risk-limits", false],
  [RL_SERVICE_WRITES.find(({ long }) => long)!.path, false],
  ["/agents/a1/training?force=1", true],
])("a POST to %s keeps the API marked as busy beyond the ordinary request timeout: %s", (path, isLong) => {
  const { begin, isBusy } = createApi();
  begin("POST", path);
  clock.tick(DEFAULT_GATEWAY_TIMEOUT.milliseconds - 1);
  expect(isBusy()).toBe(true);
  clock.tick(1);
  expect(isBusy()).toBe(isLong);
});
