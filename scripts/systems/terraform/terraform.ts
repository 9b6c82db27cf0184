/**
 * Runs Terraform on the synthesized stacks of an environment. It only ever applies a saved plan, which the
 * caller has seen or which was checked here (docs/decisions/0001-terraform.md#only-saved-plans-are-applied).
 */
import { createHash } from "node:crypto";
import { readFileSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { z } from "zod";
import { findMissingState, syncMissingStateGuardFile } from "../../../constructs/state/missing-state";
import { makeStatesPrivate } from "../../../constructs/state/privacy";
import { overrideShellSettings } from "../../../constructs/state/shell-settings";
import { requireNoStrayFiles } from "../../../constructs/state/stack-guard";
import { ProblemError } from "../../../contracts/problem";
import { outputFolder } from "../../../environments/output";
import type { Environment } from "../../../environments/schema";
import { terraformBinary } from "./binary";
import { planConfiguration } from "./configuration";
import { clearRemovedBlocks, describeKeptTags, isDeviceTagsAddress, planKeepingDeviceTags } from "./device-tags";
import { requireExistingState } from "../../../constructs/state/former-states";
import { sh } from "../../../contracts/shell";
import { createHcpRunWaitReasonLogger } from "./hcp-run-waits";
import { withInterruptSignal } from "../../command/interrupt";
import { CommandInterrupted } from "../../command/errors";
import { gvfxInvocation } from "../../command/invocation";
import { showNotice } from "../../command/notices";
import { allowInDryRun } from "../../command/write-guard";
import { buildNoProxyEnv } from "../proxy";
import { replaceFile } from "../replace-file";
import { run, RunFailed, type RunResult, type RunOptions } from "../run";
import { findLocalStateFile } from "./local-states";
import { pruneLogsAndGetNewLogPath } from "./log-files";
import { readSynthesizedStacks, type TerraformJson } from "./manifest";
import { explainApplyError } from "./nomad";
import { TerraformOutputSummarizer, type TerraformSummaryCallbacks } from "./output-summary";
import { planFilePath, withTemporaryPlanFolder } from "./plan-files";
import {
  PLAN_HAS_CHANGES_STATUS,
  buildReplaceAndTargetArguments,
  INIT_ARGUMENTS,
  ensureInitialized,
  PLAN_ARGUMENTS,
  savePlan,
  type ApplyOptions,
  type TerraformRunner,
} from "./stack";
import { runSupervised, type Supervision } from "./supervised-run";
import { synthesizeCached, type SynthResult } from "./synth-cache";
import { buildTerraformCredentialEnv } from "../connect";

/** The id of a stack in the manifest: one of the platform's, a sandbox's, or one that main.ts declares. */
export type StackId = string;

/** Makes Terraform wait for the state lock, which an interrupted run holds until its providers have stopped. */
const LOCK_TIMEOUT_FLAG = "-lock-timeout=3m";

const outputsSchema = z.record(z.string(), z.object({ value: z.unknown() }));
const changesSchema = z.object({
  resource_changes: z
    .array(z.object({ address: z.string(), change: z.object({ actions: z.array(z.string()) }) }))
    .default([]),
});

interface PlanOptions extends TerraformSummaryCallbacks {
  /** Whether to read the real resources; if not, the configuration is compared only with the state. @default true */
  readonly refresh?: boolean;
  /** The configuration that the plan must have. @default that of {@link Terraform.synthesize}, if it was called */
  readonly synthesized?: TerraformJson;
  /** Addresses of the only resources to plan, along with their dependencies. @default all */
  readonly targets?: readonly string[];
}

/** Options of an apply or destroy. `onLine` receives Terraform's full output; `say` and `notify` get a summary. */
type ChangeOptions = Pick<RunOptions, "onLine" | "signal"> & TerraformSummaryCallbacks;

type LaunchOptions = Omit<RunOptions, "cwd" | "env"> & { readonly supervision?: Supervision };

const applyArguments = (plan: string): string[] => ["apply", "-input=false", "-no-color", LOCK_TIMEOUT_FLAG, plan];
const planKey = (stack: string, file: string): string => `${stack} ${resolve(file)}`;

/** The Terraform operations needed by a command that deploys stacks itself. */
export type TerraformDeployOperations = Pick<
  Terraform,
  | "synthesize"
  | "configurationDigest"
  | "hasChanges"
  | "plan"
  | "apply"
  | "addresses"
  | "deployed"
  | "outputs"
  | "commandIn"
  | "gvfx"
>;

export class Terraform {
  /** The command line that invokes gvfx for this environment, for messages. */
  readonly gvfx: string;
  private readonly shownWarnings = new Set<string>();
  /** The result of the last {@link synthesize}. */
  private synthesized: SynthResult["stacks"] | undefined;
  /** The content of each plan file as {@link plan} or {@link show} returned it, by stack and path. */
  private readonly seenPlans = new Map<string, Buffer>();

  constructor(private readonly env: Environment) {
    this.gvfx = gvfxInvocation(env.name);
  }

  folder(stack: StackId): string {
    return join(outputFolder(this.env.name), "stacks", stack);
  }

  /** Returns the command line that runs Terraform in a stack's folder, for messages. */
  commandIn(stack: StackId): string {
    return sh`${terraformBinary()} -chdir=${this.folder(stack)}`;
  }

  /** Synthesizes the stacks from the current environment and its files. Later plans must have this configuration. */
  async synthesize(): Promise<void> {
    this.synthesized = (await synthesizeCached(this.env)).stacks;
  }

  private configuration(stack: StackId): TerraformJson {
    return (this.synthesized ?? readSynthesizedStacks(outputFolder(this.env.name)))[stack].terraform;
  }

  /** Returns a hash of a stack's synthesized configuration. */
  configurationDigest(stack: StackId): string {
    return createHash("sha256")
      .update(JSON.stringify(this.configuration(stack)))
      .digest("hex");
  }

  /** Returns the Terraform addresses of a stack's resources whose cdktf construct path matches `path`. */
  addresses(stack: StackId, path: RegExp): readonly string[] {
    return Object.entries(this.configuration(stack).resource ?? {})
      .flatMap(([type, blocks]) =>
        Object.entries(blocks).flatMap(([name, block]) =>
          path.test(block["//"]?.metadata?.path ?? "") ? [`${type}.${name}`] : [],
        ),
      )
      .sort();
  }

  /** Runs `terraform init` for a stack, unless it is already initialized with the same providers. */
  async init(stack: StackId, output: TerraformSummaryCallbacks = {}): Promise<void> {
    this.requireState(stack);
    await this.prepare(stack, output);
  }

  private requireState(stack: StackId): void {
    const missing = findMissingState(this.env, stack);
    if (missing) throw missing;
  }

  private async prepare(stack: StackId, { say = showNotice, notify }: TerraformSummaryCallbacks): Promise<void> {
    requireExistingState(this.env, stack);
    requireNoStrayFiles(this.folder(stack));
    // If the stack's state was missing during synthesis, the synthesized stack makes `terraform plan` fail. Remove that
    // safeguard, because the state may have been restored since.
    syncMissingStateGuardFile(this.folder(stack), undefined);
    clearRemovedBlocks(this.folder(stack));
    makeStatesPrivate(this.env);
    // Always report progress: any command may be the first to need the providers, whose download can take minutes.
    await ensureInitialized(this.folder(stack), () => this.runLogged(stack, INIT_ARGUMENTS, { say, notify }));
  }

  /** Runs a read-only command. Its output is not logged: it may hold secrets. */
  async runReadOnly(stack: StackId, args: readonly ["show" | "output", ...string[]]): Promise<RunResult> {
    await this.init(stack);
    return this.terraform(stack, args, {});
  }

  /** Whether a deploy would change anything. */
  hasChanges(stack: StackId): Promise<boolean> {
    return planConfiguration(this.folder(stack), this.synthesized?.[stack].terraform, async () => {
      await this.init(stack);
      const { status } = await this.terraform(stack, PLAN_ARGUMENTS, { accept: [0, PLAN_HAS_CHANGES_STATUS] });
      return status === PLAN_HAS_CHANGES_STATUS;
    });
  }

  /**
   * Saves a stack's plan to a file, for {@link applyPlan}.
   * @returns the plan as printed by `terraform show -json`; undefined if there are no changes
   */
  plan(
    stack: StackId,
    file: string,
    { refresh = true, synthesized = this.synthesized?.[stack].terraform, targets, ...output }: PlanOptions = {},
  ): Promise<unknown> {
    // Never log `terraform show -json`, which prints sensitive values.
    const terraform: TerraformRunner = (args, accept) =>
      args[0] === "plan" ? this.runLogged(stack, args, { accept, ...output }) : this.terraform(stack, args, { accept });
    return this.withPrivatePlanFile(stack, async (own) => {
      const save = (): Promise<unknown> =>
        savePlan(terraform, own, [
          ...(refresh ? [] : ["-refresh=false"]),
          ...buildReplaceAndTargetArguments({ targets }),
        ]);
      const plan = await planConfiguration(this.folder(stack), synthesized, async () => {
        await this.init(stack, output);
        // If planning fails, an earlier plan must not pass for its result.
        rmSync(file, { force: true });
        // Without a refresh, the state may still list a device that has left the tailnet.
        if (stack !== "foundation" || !refresh) return save();
        return planKeepingDeviceTags({ folder: this.folder(stack), plan: save, notify: output.notify ?? showNotice });
      });
      const content = readFileSync(own);
      allowInDryRun("requested", () => replaceFile(file, content, { secret: true }));
      this.seenPlans.set(planKey(stack, file), content);
      return plan;
    });
  }

  /** Returns a saved plan as printed by `terraform show -json`, for {@link applyPlan}. */
  show(stack: StackId, file: string): Promise<unknown> {
    return this.withPrivatePlanFile(stack, async (own) => {
      const content = readFileSync(file);
      allowInDryRun("temporary", () => replaceFile(own, content, { secret: true }));
      const { output } = await this.runReadOnly(stack, ["show", "-json", own]);
      this.seenPlans.set(planKey(stack, file), content);
      return JSON.parse(output) as unknown;
    });
  }

  /**
   * Applies the plan that {@link plan} or {@link show} last returned for `file`, whatever the file or the stack's
   * folder holds by now. Terraform refuses the plan if the state has changed since.
   */
  async applyPlan(stack: StackId, file: string, options: ChangeOptions = {}): Promise<void> {
    const content = this.seenPlans.get(planKey(stack, file));
    if (!content) throw new Error(`${file} was neither planned nor shown for ${stack}, so it was not applied`);
    this.requireState(stack);
    await this.withPrivatePlanFile(stack, async (own) => {
      replaceFile(own, content, { secret: true });
      await this.change(stack, applyArguments(own), options);
    });
  }

  /**
   * Plans and applies without review, for commands whose changes are known in advance. The plan must have the
   * configuration of {@link synthesize}. If that was not called, it may change only the resources in `replace`.
   * @throws ProblemError "stack-resynthesized" or "unexpected-changes", before any change
   */
  async apply(stack: StackId, options: ApplyOptions & Pick<RunOptions, "onLine"> = {}): Promise<void> {
    const synthesized = this.synthesized?.[stack].terraform;
    // Plan and apply to the end despite an interrupt: stopping could leave a replaced resource destroyed but not yet
    // recreated.
    const finish = { onLine: options.onLine, finish: true };
    await withInterruptSignal(() =>
      this.withPrivatePlanFile(stack, async (own) => {
        const hasChanges = await planConfiguration(this.folder(stack), synthesized, async () => {
          await this.init(stack);
          return this.planUnderLock(stack, own, buildReplaceAndTargetArguments(options), finish);
        });
        if (!hasChanges) return;
        if (!synthesized) await this.requireOnlyReplacements(stack, own, options.replace ?? []);
        await this.change(stack, applyArguments(own), finish);
      }),
    );
  }

  private async requireOnlyReplacements(stack: StackId, file: string, replace: readonly string[]): Promise<void> {
    const { output } = await this.terraform(stack, ["show", "-json", file], { ownGroup: true });
    const addresses = changesSchema
      .parse(JSON.parse(output))
      .resource_changes.filter(({ change }) => !["no-op", "read"].includes(change.actions.join()))
      .map(({ address }) => address)
      .filter((address) => !replace.includes(address));
    if (addresses.length === 0) return;
    throw new ProblemError(
      "unexpected-changes",
      { stack, addresses },
      `The plan of ${stack} also changes ${addresses.join(", ")}, so it was not applied.\n` +
        `Fix: review and deploy those changes first: ${this.gvfx} deploy ${stack}`,
    );
  }

  /** Saves a plan once no other run holds the state lock, and returns whether it has changes. */
  private async planUnderLock(
    stack: StackId,
    file: string,
    args: readonly string[],
    options: ChangeOptions & { readonly finish?: boolean },
  ): Promise<boolean> {
    const plan = [
      "plan",
      "-detailed-exitcode",
      "-input=false",
      "-no-color",
      LOCK_TIMEOUT_FLAG,
      ...args,
      `-out=${file}`,
    ];
    const { status } = await this.change(stack, plan, { ...options, accept: [0, PLAN_HAS_CHANGES_STATUS] });
    return status === PLAN_HAS_CHANGES_STATUS;
  }

  /** Calls `use` with the absolute path for a plan file that no other command reads or writes. */
  private withPrivatePlanFile<T>(stack: StackId, use: (file: string) => Promise<T>): Promise<T> {
    return withTemporaryPlanFolder(this.env, (folder) => use(resolve(planFilePath(folder, stack))));
  }

  /** Runs `terraform untaint`, so the next apply keeps a resource whose creation failed instead of replacing it. */
  async untaint(stack: StackId, address: string): Promise<void> {
    await this.init(stack);
    await this.change(stack, ["untaint", "-no-color", "-ignore-remote-version", LOCK_TIMEOUT_FLAG, address], {
      finish: true,
    });
  }

  /** Applies a destroy plan, which can only delete what the state lists. */
  async destroy(stack: StackId, say?: (line: string) => void): Promise<void> {
    // Skip the check for a missing Terraform state: destroying an empty state is harmless, and normal on a second run.
    await this.prepare(stack, { say });
    if (stack === "foundation") await this.forgetDeviceTags(say);
    await this.withPrivatePlanFile(stack, async (own) => {
      if (await this.planUnderLock(stack, own, ["-destroy"], { say }))
        await this.change(stack, applyArguments(own), { say });
    });
  }

  /** Removes the nodes' tags from foundation's state, because Tailscale would refuse to delete them. */
  private async forgetDeviceTags(say: (line: string) => void = showNotice): Promise<void> {
    const addresses = (await this.listState("foundation")).filter(isDeviceTagsAddress);
    if (addresses.length === 0) return;
    await this.change("foundation", ["state", "rm", "-ignore-remote-version", LOCK_TIMEOUT_FLAG, ...addresses], {
      finish: true,
    });
    say(describeKeptTags("the nodes"));
  }

  /** Returns the resource addresses in a stack's state; empty before the first deploy. */
  async deployed(stack: StackId): Promise<readonly string[]> {
    await this.init(stack);
    return this.listState(stack);
  }

  private async listState(stack: StackId): Promise<readonly string[]> {
    try {
      return (await this.terraform(stack, ["state", "list"], {})).output.split("\n").filter((line) => line !== "");
    } catch (error) {
      if (error instanceof Error && error.message.includes("No state file was found")) return [];
      throw error;
    }
  }

  /** Returns a deployed stack's string outputs, including sensitive ones. */
  async outputs(stack: StackId): Promise<Readonly<Record<string, string>>> {
    const outputs = outputsSchema.parse(JSON.parse((await this.runReadOnly(stack, ["output", "-json"])).output));
    return Object.fromEntries(
      Object.entries(outputs).flatMap(([name, { value }]) => (typeof value === "string" ? [[name, value]] : [])),
    );
  }

  /**
   * Runs a command that locks the state. SIGHUP, a second SIGINT or a closed pipe would end Terraform before it writes
   * its state and releases its lock, so it runs under a supervisor. On an interrupt, this method sends Terraform one
   * SIGINT and waits for it to exit.
   * @param options.signal interrupts Terraform, in place of this process's own interrupt signals
   * @param options.finish let Terraform run to its end after an interrupt.
   * @default false
   */
  private change(
    stack: StackId,
    args: readonly string[],
    { finish = false, ...options }: ChangeOptions & Pick<RunOptions, "accept"> & { readonly finish?: boolean },
  ): Promise<RunResult> {
    return withInterruptSignal(async (interrupt) => {
      const signal = finish ? undefined : (options.signal ?? interrupt);
      if (signal?.aborted) throw new CommandInterrupted(`interrupted before ${stack} was changed`);
      const began = Date.now();
      const supervision = {
        state: findLocalStateFile(this.env, stack),
        finish,
        notify: options.notify ?? options.say ?? showNotice,
      };
      let result: RunResult;
      try {
        result = await this.runLogged(stack, args, { ...options, signal, supervision });
      } catch (error) {
        if (!signal?.aborted) throw await explainApplyError(this.env, stack, error, began);
        throw new CommandInterrupted(
          `${(error as Error).message}\n${stack} was interrupted. A provisioner that was running was stopped ` +
            "midway, and the next deploy runs it again.\nFix: run the same command again",
          { cause: error },
        );
      } finally {
        makeStatesPrivate(this.env);
      }
      // A caller that passed no abort signal cannot see the interrupt, so throw to keep it from continuing with the
      // next stack.
      if (signal?.aborted && !options.signal)
        throw new CommandInterrupted(`interrupted after Terraform finished ${stack}`);
      return result;
    });
  }

  /** Runs Terraform with its full output in a log file, and reports a summary of it. */
  private async runLogged(
    stack: StackId,
    args: readonly string[],
    { say, notify, onLine, ...options }: ChangeOptions & Pick<LaunchOptions, "accept" | "supervision">,
  ): Promise<RunResult> {
    const [command] = args;
    const log = pruneLogsAndGetNewLogPath(this.env.name, stack, command);
    const summary = new TerraformOutputSummarizer(`${stack} ${command}`, { say, notify }, this.shownWarnings);
    if (command === "apply") summary.notify(`Terraform's full log: ${log}`);
    try {
      const read = (line: string): void => {
        onLine?.(line);
        summary.read(line);
      };
      return await this.terraform(stack, args, { ...options, log, onLine: read }, say ?? onLine ?? showNotice);
    } catch (error) {
      if (!(error instanceof RunFailed)) throw error;
      const lines = summary.describeFailure(error.transcript);
      throw lines.length > 0 ? new RunFailed(error.command, error.status, error.transcript, log, lines) : error;
    } finally {
      summary.close();
    }
  }

  /**
   * Starts Terraform; nothing else does. Every command that locks the state has `supervision`, and no dry run may run
   * one. The others only read, or fill the provider cache.
   * @param onWait receives the reason for which a run waits in HCP Terraform
   */
  private terraform(
    stack: StackId,
    args: readonly string[],
    { onLine, supervision, ...options }: LaunchOptions,
    onWait: (line: string) => void = showNotice,
  ): Promise<RunResult> {
    const waits = this.env.backend.kind === "hcp" ? createHcpRunWaitReasonLogger(stack, onWait) : undefined;
    const launch = () => ({
      ...options,
      onLine: waits === undefined ? onLine : (line: string): void => (onLine?.(line), waits(line)),
      cwd: this.folder(stack),
      env: {
        ...overrideShellSettings(this.env, process.env),
        ...buildNoProxyEnv(),
        ...buildTerraformCredentialEnv(this.env, stack),
      },
    });
    if (supervision) return runSupervised(terraformBinary(), args, launch(), supervision);
    return allowInDryRun("read", () => run(terraformBinary(), args, launch()));
  }
}
