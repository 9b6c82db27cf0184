/** After a change to any one field of a job, the diff names that field, and states no wrong operator or value. */
import { JOB_BUILDERS } from "../../../constructs/jobs/catalog";
import { renderJob } from "../../../constructs/nomad/render";
import { JOB_KEYS, JOBS, listDeployedJobNames } from "../../../contracts/services";
import { Duration } from "../../../contracts/units";
import { describeJobChanges, type JsonObject } from "../../../scripts/deploy/diff/job-changes";
import { environment, pinned } from "../../jobs/support/example-environment";
import fc from "../../support/properties";

/** The diff's word for a field, where it differs from Nomad's. */
const LABELS: Record<string, string> = {
  MemoryMB: "memory",
  MemoryMaxMB: "memory limit",
  Canary: "canaries",
  Value: "number",
  To: "number in the container",
};
/** A change of these renames an item, which the diff shows as one removed and one new. */
const NAMES = /\.\d+\.(Name|DestPath|Label|Volume|LTarget|Attribute)$/;

type Field = { job: JsonObject; path: string[]; holder: JsonObject };
const listFields = (job: JsonObject, holder = job, path: string[] = []): Field[] =>
  Object.entries(holder).flatMap(([key, value]) =>
    typeof value === "object" && typeof (value as unknown[])[0] !== "string"
      ? listFields(job, value as JsonObject, [...path, key])
      : [{ job, holder, path: [...path, key] }],
  );
const fields = JOB_KEYS.filter((key) => listDeployedJobNames(environment).includes(JOBS[key])).flatMap((key) =>
  listFields({ ...renderJob(JOB_BUILDERS[key](environment, pinned)) }),
);
const withField = (value: JsonObject, [key, ...rest]: string[], next: unknown): JsonObject =>
  Object.assign(Array.isArray(value) ? [] : {}, value, {
    [key]: rest.length > 0 ? withField(value[key] as JsonObject, rest, next) : next,
  });
const diff = (before: JsonObject, after: JsonObject) =>
  describeJobChanges(before, after)
    .map(({ text }) => text)
    .join("\n");
const letters = (text: string) => text.toLowerCase().replace(/[^a-z]/g, "");

function expectTruth({ job, path, holder }: Field, n: number): void {
  const key = path.at(-1)!;
  const before = holder[key];
  const isDuration = /(Delay|Interval|Timeout|Time|Deadline|After|Grace|Wait\.M..)$/.test(path.join("."));
  const word = `changed${n}`;
  const after =
    typeof before === "number"
      ? before + n * (isDuration ? 1e9 : 1)
      : typeof before === "boolean"
        ? !before
        : Array.isArray(before)
          ? [word, ...before]
          : key === "EmbeddedTmpl"
            ? `${word}\n${before}`
            : key === "Operand"
              ? ["=", "!=", "regexp", ">"].filter((other) => other !== before)[n % 3]
              : word;
  const text = diff(job, withField(job, path, after));
  if (path.includes("Constraints")) {
    const [was, is] = [holder, { ...holder, [key]: after }].map((it) => `${it.LTarget} ${it.Operand} ${it.RTarget}`);
    expect(text).toContain(`it must run where ${is}`);
    return expect(text).toContain(`${key === "LTarget" ? "no longer run where" : "instead of"} ${was}`);
  }
  if (key === "EmbeddedTmpl")
    return expect(text.split(`file ${holder.DestPath}: `)[1]).toMatch(RegExp(`^(\\+ ${word}|1 line added)$`));
  if (NAMES.test(path.join("."))) {
    expect(text).toMatch(RegExp(`${word}.* is new`));
    return expect(text.split("\n").find((line) => line.includes("is removed"))).toContain(before);
  }
  expect(letters(text)).toContain(letters(LABELS[key] ?? key));
  expect(text).not.toContain("\n");
  if (path[0] === "Meta") return;
  if (key.startsWith("Auto")) return expect(text).toMatch(after ? /: on$/ : /: off$/);
  if (Array.isArray(before) || key === "image" || String(before).length > 80)
    return expect(text).toMatch(RegExp(` to \\W*${word}`));
  const show = (value: unknown) => (isDuration ? Duration.ms(Number(value) / 1e6) : value === "" ? '""' : value);
  expect(`${text.replaceAll("`", "")} `).toContain(` ${show(before)} to ${show(after)} `);
}

test("the diff correctly describes a random change to each field of each job", () => {
  expect(fields.length).toBeGreaterThan(1_000);
  for (const [index, n] of fc.sample(fc.integer({ min: 1, max: 9_999 }), fields.length).entries())
    expectTruth(fields[index], n);
});

test("adding or removing one of two job constraints on the same attribute is described as that, not as a change of the other", () => {
  const job = (...names: string[]) => ({
    Constraints: names.map((RTarget) => ({ LTarget: "class", Operand: "!=", RTarget })),
  });
  expect(diff(job("witness"), job("a", "witness"))).toBe("it must run where class != a");
  expect(diff(job("witness", "a"), job("a"))).toBe("it need no longer run where class != witness");
  expect(diff(job("witness"), {})).toBe("it need no longer run where class != witness");
});

test("the diff names the changed settings in a job's template files without showing their secret values", () => {
  const job = (secret: string) => ({
    Templates: [
      { DestPath: "local/a.json", EmbeddedTmpl: JSON.stringify({ token: secret, url: `https://a:${secret}@b` }) },
      { DestPath: "local/a.sh", EmbeddedTmpl: `export PGPASSWORD='${secret}'` },
      { DestPath: "secrets/a.env", EmbeddedTmpl: `PLAIN=${secret}` },
    ],
  });
  const text = diff(job("hunter1"), job("hunter2"));
  expect(text).toMatch(/token[^]*url[^]*a\.sh[^]*PLAIN/);
  expect(text).not.toContain("hunter");
});
