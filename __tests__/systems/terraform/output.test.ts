/** Progress during long waits, and the retention of Terraform's logs. The lines are those of Terraform 1.11. */
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { install, type Clock } from "@sinonjs/fake-timers";
import { createLogReporter } from "../../../scripts/procedure/reporter";
import { pruneLogsAndGetNewLogPath, MAX_LOG_FILES_PER_COMMAND } from "../../../scripts/systems/terraform/log-files";
import { TerraformOutputSummarizer, PROGRESS_INTERVAL_MS } from "../../../scripts/systems/terraform/output-summary";

let clock: Clock;
beforeEach(() => void (clock = install({ toFake: ["Date", "setInterval", "clearInterval"] })));
afterEach(() => void clock.uninstall());

test("during a long apply, progress lines name the unfinished resources, and stop once Terraform exits", () => {
  const said: string[] = [];
  const summary = new TerraformOutputSummarizer("foundation apply", { say: (line) => void said.push(line) });
  for (const line of [
    "tls_private_key.ca (deposed object 1a2b3c4d): Destroying... [id=1]",
    "tls_private_key.ca: Destruction complete after 0s",
    "terraform_data.node: Creating...",
    "terraform_data.node (remote-exec): server-1: downloads nomad",
    "terraform_data.node: Still creating... [10s elapsed]",
  ])
    summary.read(line);
  clock.tick(PROGRESS_INTERVAL_MS);
  summary.close();
  clock.tick(PROGRESS_INTERVAL_MS);
  expect(said).toEqual([
    "foundation apply: running for 15.0 s; 1 operation done; waiting for terraform_data.node (server-1: downloads nomad)",
  ]);
});

test("Terraform's warnings are reported separately from progress lines, and each ends where the next section of output starts", () => {
  const [said, notified]: string[][] = [[], []];
  const summary = new TerraformOutputSummarizer("app apply", {
    say: (line) => void said.push(line),
    notify: (line) => void notified.push(line),
  });
  for (const line of [
    "Warning: Incomplete lock file information for providers",
    "Due to your customized provider installation methods",
    "Warning: Argument is deprecated",
    "Use another.",
    "terraform_data.node (remote-exec): WARNING: no swap limit support",
    "Apply complete! Resources: 1 added, 0 changed, 0 destroyed.",
    "Outputs:",
    "Warning: part of an output's value",
  ])
    summary.read(line);
  summary.close();
  expect(notified).toEqual([
    "Warning: Argument is deprecated\n  Use another.",
    "terraform_data.node: WARNING: no swap limit support",
  ]);
  expect(said).toEqual(["Apply complete! Resources: 1 added, 0 changed, 0 destroyed."]);
});

test.each([0, 9, 500])(
  "the summary of a failed provisioner keeps its cause line and its Fix line when %i other lines come between them",
  (count) => {
    const summary = new TerraformOutputSummarizer("foundation apply", {});
    const numbered = (text: string, length: number) => Array.from({ length }, (_, n) => `${text} ${n}`);
    const [cause, fix] = ["server-2: ERROR: the switch failed", "Fix: deploy again"];
    for (const text of [...numbered("wrote file", 100), cause, ...numbered("ERROR: quoted", count), fix])
      summary.read(`terraform_data.node (remote-exec): ${text}`);
    summary.close();
    const lines = summary.describeFailure("Error: remote-exec provisioner error\n");
    expect(lines).toEqual(expect.arrayContaining([cause, fix].map((text) => `terraform_data.node: ${text}`)));
    expect(lines).not.toContain("terraform_data.node: wrote file 0");
    expect(lines.length).toBeLessThan(50);
  },
);

test("without a terminal, a step's progress is printed once every ten seconds", () => {
  const lines: string[] = [];
  const display = createLogReporter((line) => void lines.push(line)).start({ title: "images", run: async () => 0 });
  for (let second = 1; second <= 25; second++) {
    clock.tick(1_000);
    display?.report?.(`layer ${second}`);
  }
  expect(lines).toEqual(["[   0 s] images ...", "[  10 s]   layer 10", "[  20 s]   layer 20"]);
});

test("only the newest logs of each stack and command are kept", () => {
  const [home, folder] = [process.cwd(), mkdtempSync(join(tmpdir(), "gvfx-logs-"))];
  process.chdir(folder);
  try {
    const create = (command: string): string => {
      clock.tick(1_000);
      const file = pruneLogsAndGetNewLogPath("production", "app", command);
      writeFileSync(file, "");
      return basename(file);
    };
    const apply = create("apply");
    const plans = Array.from({ length: MAX_LOG_FILES_PER_COMMAND + 3 }, () => create("plan"));
    expect(readdirSync(".gvfx/production/logs").sort()).toEqual([apply, ...plans.slice(3)]);
  } finally {
    process.chdir(home);
    rmSync(folder, { recursive: true });
  }
});
