/** An acceptance command's output, saved report and exit status. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { acceptanceCommands } from "../../../scripts/health/acceptance/command";
import {
  renderAcceptanceReportPage,
  formatAcceptanceResult,
  writeAcceptanceReport,
} from "../../../scripts/health/acceptance/report";
import { overallVerdict, type AcceptanceResult, type CheckResult } from "../../../scripts/health/acceptance/result";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../scripts/command/outcome";
import { environment as env } from "../../jobs/support/example-environment";

let parent: string;
beforeEach(() => (parent = mkdtempSync(join(tmpdir(), "gvfx-acceptance-"))));
afterEach(() => rmSync(parent, { recursive: true }));

async function smoke(outcomes: readonly CheckOutcome[], ...args: string[]) {
  const out: string[] = [];
  const sides: string[] = [];
  const commands = acceptanceCommands(() => env, {
    variables: {},
    write: (text) => out.push(text),
    logError: (text) => out.push(text),
    smoke: (_env, side) => {
      sides.push(side);
      return Promise.resolve(
        outcomes.map((outcome, index) => ({
          id: `c${index}`,
          title: `check ${index}`,
          run: () => Promise.resolve(outcome),
        })),
      );
    },
    save: (result) => writeAcceptanceReport(result, parent),
    now: () => new Date("2026-01-01T12:00:00.000Z"),
  });
  process.exitCode = undefined;
  await commands.find((command) => command.name() === "smoke")!.parseAsync(args, { from: "user" });
  const status = Number(process.exitCode ?? 0);
  process.exitCode = undefined;
  return { status, out: out.join("\n"), sides };
}

test("the smoke command exits with the status of its worst check verdict, and writes an HTML report and a JSON result", async () => {
  expect(await smoke([passedOutcome("ok")])).toMatchObject({
    status: 0,
    sides: ["nomad"],
    out: expect.stringMatching(/check 0 +ok\n[^]*2026-01-01T12-00-00\/report\.html$/),
  });
  expect(await smoke([passedOutcome("ok"), inconclusiveOutcome("unseen", "look")])).toMatchObject({ status: 3 });
  expect(
    await smoke([failedOutcome("bad", "fix it"), inconclusiveOutcome("unseen", "look")], "--side", "legacy"),
  ).toMatchObject({
    status: 1,
    sides: ["legacy"],
    out: expect.stringContaining("fix it"),
  });
  expect(JSON.parse((await smoke([passedOutcome("ok")], "--json")).out)).toMatchObject({
    name: "smoke",
    environment: "production",
    verdict: "pass",
  });
  expect(JSON.parse(readFileSync(join(parent, "2026-01-01T12-00-00", "result.json"), "utf8"))).toMatchObject({
    version: 1,
    verdict: "pass",
  });
});

test("an acceptance run that contains no checks does not pass", async () => {
  expect(overallVerdict([])).toBe("inconclusive");
  expect(await smoke([])).toMatchObject({ status: 3 });
});

test("the text result shows a measurement beside its limit, and the HTML report escapes text, draws timelines and has no external URL", () => {
  const checks: CheckResult[] = [{ id: "a", title: "<b>checked</b>", outcome: failedOutcome("it & that", "retry") }];
  const result: AcceptanceResult = {
    version: 1,
    name: "drill failover",
    environment: "lab",
    createdAt: "2026-01-01T12:00:00.000Z",
    verdict: "fail",
    checks,
    figures: [
      { title: "longest gap", value: 5_200, unit: "ms", atMost: 5_000 },
      { title: "p95", value: 1.234, unit: "ms" },
    ],
    lanes: [
      {
        label: "api",
        stretches: [
          { from: 0, to: 4_000, kind: "good", what: "answered" },
          { from: 4_000, to: 9_200, kind: "bad", what: "no answer" },
        ],
      },
    ],
  };
  expect(formatAcceptanceResult(result)).toMatch(/✗.* longest gap +5200 ms.*5000/);
  const page = renderAcceptanceReportPage(result);
  expect(page).toContain("&lt;b&gt;checked&lt;/b&gt;");
  expect(page).not.toContain("<b>");
  expect(page).toMatch(/<rect x="[\d.]+" y="5" width="[\d.]+"/);
  expect(page).toMatch(/no answer.* 4\.0 s.* 9\.2 s/);
  expect(page).not.toMatch(/https?:\/\/(?!www\.w3\.org)/);
});
