/** The real Terraform keeps its state when gvfx is killed, and on a full disk, which is a small tmpfs. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { runSupervised } from "../../../scripts/systems/terraform/supervised-run";
import { Terraform } from "../../../scripts/systems/terraform/terraform";
import { problem } from "../../command/support/problem";
import { applyFolder } from "./support/apply-folder";
import { localEnvironment, provision, STACK, STATE, storedResources, useProject, writeStack } from "./support/project";
import { describeUnless, hasTerraform, TerraformFolder } from "./support/terraform";

const LOGS = ".gvfx/production/logs";
const readLogs = (): string =>
  readdirSync(LOGS)
    .map((name) => readFileSync(join(LOGS, name), "utf8"))
    .join("");
const after = (name: string) => ({ depends_on: [`terraform_data.${name}`] });
const isIdle = (): boolean => !readdirSync(dirname(STATE)).some((name) => /\.(lock\.info|reserve)$/.test(name));

async function until(condition: () => boolean): Promise<void> {
  for (const deadline = Date.now() + 60_000; !condition(); await sleep(50)) expect(Date.now()).toBeLessThan(deadline);
}

describeUnless(hasTerraform ? undefined : "terraform is not on PATH", "an apply", () => {
  useProject();

  test.each([
    ["deploy", ["first", "slow!"]],
    ["rotate", ["first", "last", "slow"]],
  ])("of `%s` saves its state and releases its lock after gvfx is killed", async (mode, resources) => {
    const chatter = `touch started; while [ -e started ] && [ ! -e proceed ]; do echo waiting; sleep 0.05; done`;
    writeStack({ first: {}, slow: { ...after("first"), ...provision(chatter) }, last: after("slow") });
    const args = ["--require", require.resolve("tsx/cjs"), join(__dirname, "support/apply-cli.ts"), mode];
    const cli = spawn(process.execPath, args, { stdio: "ignore" });
    await until(() => existsSync(`${STACK}/started`));
    cli.kill("SIGKILL");
    await once(cli, "exit");
    if (mode === "rotate") {
      const written = readLogs().length;
      await until(() => readLogs().length > written + 500);
      writeFileSync(`${STACK}/proceed`, "");
    }
    await until(isIdle);
    expect(storedResources()).toEqual(resources);
    expect(readLogs()).toContain(mode === "rotate" ? "Apply complete!" : "Interrupt received");
  });

  test("that left errored.tfstate or an empty state blocks every plan, until the fix is applied", async () => {
    const terraform = new Terraform(localEnvironment);
    writeStack({ first: {} });
    await applyFolder(terraform, "foundation");
    const errored = `${STACK}/errored.tfstate`;
    copyFileSync(STATE, `${STATE}.backup`);
    copyFileSync(STATE, errored);
    writeFileSync(STATE, "");
    await expect(terraform.plan("foundation", "plan")).rejects.toThrow(`Fix: mv ${errored} ${STATE}`);
    renameSync(errored, "kept");
    await expect(terraform.hasChanges("foundation")).rejects.toThrow(problem("state-unsaved", { file: STATE }));
    renameSync("kept", STATE);
    expect(await terraform.hasChanges("foundation")).toBe(false);
  });
});

const mount = (folder: string, options: string): boolean =>
  spawnSync("mount", ["-t", "tmpfs", "-o", options, "tmpfs", folder]).status === 0;
const unmount = (folder: string): unknown => spawnSync("umount", ["-l", folder]);
function canMount(): boolean {
  const probe = new TerraformFolder();
  const mounted = process.platform === "linux" && mount(probe.path, "size=4k");
  if (mounted) unmount(probe.path);
  probe.remove();
  return mounted;
}

describeUnless(
  hasTerraform && canMount() ? undefined : "needs terraform, and the right to mount a tmpfs",
  "a full disk",
  () => {
    const home = process.cwd();
    let disk: TerraformFolder;
    let terraform: Terraform;
    const fill = (folder = disk.path): string => `cat /dev/zero > ${folder}/filler; true`;
    /** Too large for the blocks that the state has already. */
    const secret = { input: '${sensitive(format("hunter%020000d", 2))}' };
    beforeEach(async () => {
      mount((disk = new TerraformFolder()).path, "size=4m");
      process.chdir(disk.path);
      terraform = new Terraform(localEnvironment);
      writeStack({ first: {} });
      await applyFolder(terraform, "foundation");
    });
    afterEach(() => {
      process.chdir(home);
      for (const folder of [join(disk.path, LOGS), join(disk.path, dirname(STATE)), disk.path]) unmount(folder);
      disk.remove();
    });

    test("under the log does not stop an apply", async () => {
      mount(LOGS, "size=64k");
      writeStack({ first: {}, loud: provision(`${fill(resolve(LOGS))}; seq 5000`), last: after("loud") });
      await applyFolder(terraform, "foundation");
      expect(storedResources()).toEqual(["first", "last", "loud"]);
    });

    test.each([
      ["state and the stack, so that Terraform prints the state", () => disk.path],
      ["state alone, so that Terraform writes errored.tfstate", moveStateToOwnDisk],
    ])("under the %s, loses and leaks nothing", async (_, prepare) => {
      const folder = prepare();
      writeStack({
        first: {},
        small: {},
        large: { ...after("small"), ...secret, ...provision(`sleep 0.3; ${fill(folder)}`) },
        last: after("large"),
      });
      const error = (await applyFolder(terraform, "foundation").catch((thrown: unknown) => thrown)) as Error;
      expect(error.message).toMatch(/no space left[^]*state of foundation was recovered/);
      expect(storedResources()).toEqual(["first", "large", "small"]);
      expect(`${error.message}${(error.cause as { transcript: string }).transcript}${readLogs()}`).not.toMatch(
        /hunter0|lineage/,
      );

      rmSync(join(folder, "filler"));
      await applyFolder(terraform, "foundation");
      expect(storedResources()).toEqual(["first", "large", "last", "small"]);
      expect(isIdle()).toBe(true);
    });

    function moveStateToOwnDisk(): string {
      const state = readFileSync(STATE);
      mount(dirname(STATE), "size=1m");
      writeFileSync(STATE, state);
      return resolve(dirname(STATE));
    }

    test("that leaves no room even in the reserve keeps the state in memory, and blocks plans, until there is space", async () => {
      const huge = { input: '${sensitive(format("%0400000d", 2))}' };
      writeStack({ first: {}, huge: { ...huge, ...provision(fill()) } });
      await terraform.plan("foundation", "plan");
      const notices: string[] = [];
      const applying = terraform
        .applyPlan("foundation", "plan", { notify: (line) => void notices.push(line) })
        .catch((error: Error) => error.message);
      await until(() => notices.some((line) => line.includes("retries every second")));
      await expect(terraform.hasChanges("foundation")).rejects.toThrow(problem("state-unsaved"));
      rmSync("filler");
      expect(await applying).toContain("state of foundation was recovered");
      expect(storedResources()).toEqual(["first", "huge"]);
      expect(await terraform.hasChanges("foundation")).toBe(false);
    });

    test("without room for the state refuses an apply before it changes anything", async () => {
      const folder = moveStateToOwnDisk();
      writeStack({ first: {}, second: provision("touch created") });
      spawnSync("sh", ["-c", fill(folder)]);
      await expect(applyFolder(terraform, "foundation")).rejects.toThrow(/nothing was changed[^]*Fix: free disk space/);
      expect([storedResources(), existsSync(`${STACK}/created`)]).toEqual([["first"], false]);
    });
  },
);

describe("the supervisor, with a double of Terraform that prints what a failed save does", () => {
  useProject();
  const state = { version: 4, serial: 7, lineage: "one", resources: [] };

  test.each([
    ["Terraform's", JSON.stringify(state, null, 2)],
    ["OpenTofu's", JSON.stringify(state)],
  ])("stores %s printed state for a remote backend, and passes other JSON on", async (_, printed) => {
    mkdirSync(STACK, { recursive: true });
    const other = 'Error: refused\n{\n  "reason": 1\n}\n{ unfinished\nlast\n';
    const args = ["-c", 'printf "%s\\n%s" "$0" "$1" >&2; exit 1', printed, other];
    const supervision = { state: undefined, finish: false, notify: () => undefined };
    await expect(runSupervised("sh", args, { cwd: STACK, log: "log" }, supervision)).rejects.toMatchObject({
      status: 1,
    });
    expect(JSON.parse(readFileSync(`${STACK}/errored.tfstate`, "utf8"))).toEqual(state);
    expect(readFileSync("log", "utf8").split("gvfx: ")[0]).toBe(other);
  });
});
