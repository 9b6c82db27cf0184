/** The schedules of declared jobs. declared-runs.programs.test.ts checks the times with a real Nomad. */
import { declaredJobs } from "../../constructs/jobs/declared";
import { renderJob } from "../../constructs/nomad/render";
import { findDstAffectedHours } from "../../contracts/cron";
import { UNPINNED_IMAGES } from "../../contracts/images";
import { production } from "../../environments/example";
import { parseEnvironment } from "../../environments/parse";
import { listEnvironmentWarnings } from "../../environments/warnings";

const parse = (fields: object) =>
  parseEnvironment("test", { ...production, app: { jobs: { a: { command: ["true"], memory: "1GiB", ...fields } } } });
const render = (fields: object, lock = UNPINNED_IMAGES) => renderJob(declaredJobs(parse(fields), lock)[0]);

test.each([
  [{ every: "10m" }, "*/10 * * * *", "UTC"],
  [{ every: "6h" }, "0 */6 * * *", "UTC"],
  [{ every: "1d" }, "0 0 * * *", "UTC"],
  [{ every: "7d" }, "0 0 * * 0", "UTC"],
  [{ cron: "@monthly", timeZone: "UTC" }, "@monthly", "UTC"],
  [{ cron: "5/20 8-18/2 29,L feb MON-fri", timeZone: "US/Eastern" }, "5/20 8-18/2 29,L feb MON-fri", "US/Eastern"],
  [{ cron: "30 2 * * *", timeZone: "Asia/Kolkata" }, "30 2 * * *", "Asia/Kolkata"],
  [{ cron: "05 07 * 01 01-05,00", timeZone: "Asia/Ho_Chi_Minh" }, "05 07 * 01 1-5,0", "Asia/Ho_Chi_Minh"],
  [{ cron: "0 0 * * 0-06/2", timeZone: "Etc/UTC" }, "0 0 * * 0-6/2", "Etc/UTC"],
])("the job schedule %j becomes the cron expression %s in the time zone %s", (fields, cron, TimeZone) => {
  const { Periodic, TaskGroups } = render(fields);
  expect(Periodic).toMatchObject({ Enabled: true, Specs: [cron], TimeZone, ProhibitOverlap: true });
  expect(TaskGroups[0].Tasks[0].Env!.GVFX_JOB_SCHEDULED).toBe("true");
});

test("a paused periodic job stays disabled when a release changes its image", () => {
  const digest = `sha256:${"a".repeat(64)}`;
  const job = render({ every: "6h", paused: true }, { ...UNPINNED_IMAGES, backend: { tag: "next", digest } } as never);
  expect([job.Periodic!.Enabled, job.TaskGroups[0].Tasks[0].Config.image]).toEqual([
    false,
    expect.stringContaining(digest),
  ]);
});

test.each([
  ["every", "cron instead", { every: "2d" }],
  ["cron", "both set", { every: "1h", cron: "@daily" }],
  ["cron", "five fields", { cron: "" }],
  ["cron", "five fields", { cron: "0 30 2 * * *" }],
  ["cron", "five fields", { cron: "@reboot" }],
  ["cron", "minute", { cron: "60 * * * *" }],
  ["cron", "minute", { cron: "*/90 * * * *" }],
  ["cron", "minute", { cron: "*/0 * * * *" }],
  ["cron", "hour", { cron: "0 22-2 * * *" }],
  ["cron", "day of the month", { cron: "0 0 0 * *" }],
  ["cron", "day of the week", { cron: "0 0 * * 1-7" }],
  ["cron", "day of the week", { cron: "0 0 * * mon," }],
  ["cron", "any of the selected months", { cron: "0 0 30 2 *" }],
  ["timeZone", "IANA", { cron: "@daily", timeZone: "europe/berlin" }],
  ["timeZone", "IANA", { cron: "@daily", timeZone: "+02:00" }],
  ["timeZone", "IANA", { cron: "@daily", timeZone: "PST" }],
  ["timeZone", "IANA", { cron: "@daily", timeZone: "Local" }],
  ["timeZone", "IANA", { cron: "@daily", timeZone: "Asia/Ho_chi_minh" }],
  ["timeZone", "IANA", { cron: "@daily", timeZone: "Asia/KOLKATA" }],
  ["timeZone", "IANA", { cron: "@daily", timeZone: "Us/Eastern" }],
  ["timeZone", "IANA", { cron: "@daily", timeZone: "Etc/Utc" }],
  ["timeZone", "no schedule", { timeZone: "UTC" }],
])('an invalid %s is refused with a message that mentions "%s": %j', (field, text, fields) => {
  const findings = [expect.objectContaining({ path: `app.jobs.a.${field}`, message: expect.stringContaining(text) })];
  expect(() => parse(fields)).toThrow(expect.objectContaining({ findings }));
});

test.each([
  ["30 1-4 * * *", "America/New_York", [1, 2]],
  ["30 1-4 * * *", "Europe/Berlin", [2]],
  ["30 1-4 * * *", "Asia/Tokyo", []],
  ["30 * * * *", "Europe/Berlin", []],
])(
  "for the cron expression %s in the time zone %s, the hours that daylight saving time skips or repeats are %j",
  (cron, timeZone, hours) => {
    expect(findDstAffectedHours(cron, timeZone, Date.UTC(2024, 0))).toEqual(hours);
  },
);

test("a schedule in an hour that daylight saving time skips or repeats gets a warning", () => {
  expect(listEnvironmentWarnings(parse({ cron: "30 2 * * *", timeZone: "Europe/Berlin" }))).toEqual([
    expect.objectContaining({ what: expect.stringContaining("app.jobs.a runs between 2:00") }),
  ]);
});

test.each([
  ["15 7 1-7 * mon", 1],
  ["15 7 L * 1-5", 1],
  ["15 7 */2 * sat", 1],
  ["15 7 * * mon#1", 0],
  ["15 7 1 * *", 0],
  ["@weekly", 0],
])("%s gets %i warnings that cron runs when either the day of the month or the weekday matches", (cron, count) => {
  expect(listEnvironmentWarnings(parse({ cron }))).toEqual(
    Array(count).fill(expect.objectContaining({ fix: expect.stringContaining("mon#1") })),
  );
});
