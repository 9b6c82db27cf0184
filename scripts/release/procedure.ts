/**
 * The steps of a release and of a rollback (docs/decisions/0009-releases-and-jobs.md). The history records a release before its
 * first change. To resume it, all steps run again.
 *
 * The watch starts only after the whole deploy, because a Terraform apply cannot be abandoned safely. Nomad's provider
 * polls a deployment after 5 s and then every 10 s, which delays the worker and the command's end.
 */
import { APP_IMAGE_ROLES } from "../../contracts/images";
import { CommandInterrupted } from "../command/errors";
import { errorMessage } from "../command/format";
import { settleAll } from "../../runtime/shared/settle";
import type { CheckResult } from "../health/acceptance/result";
import type { StepReporter } from "../procedure/reporter";
import { runProcedure } from "../procedure/runner";
import {
  abbreviateCommit,
  findLastDeployedRelease,
  formatRelease,
  formatUnfinishedReleaseHint,
  type AppImages,
  type Release,
  type PreReleaseHealthBaseline,
  type ReleaseHistory,
} from "../systems/app/release-history";
import { monitorBaseline, type BaselineMonitor } from "./baseline";
import { findCheckedJob, findFailedJob, ReleaseCheckFailed } from "./failure";
import {
  beginRelease,
  finishRelease,
  nextReleaseId,
  recordDeployedImages,
  selectRollbackTarget,
  type ReleaseAuthorAndTime,
  type PendingRelease,
} from "./history";
import { findRegressions, wasFailingBeforeRelease } from "./market-data-checks";
import type { AppCommit, ReleaseOperations, StepProgressCallback } from "./operations";
import { ProblemError } from "../../contracts/problem";
import { currentWriteGuard } from "../command/write-guard";
import { InconclusiveResultError, runDetectingSuspendOrDisconnect } from "../procedure/observe";
import { indentFurtherLines } from "../command/plain-text";

/** Length at which the reason for a rollback is cut in the history. */
const MAX_FAILURE_LENGTH = 300;
/** Attempts per check. A check is retried only if it failed while this computer was asleep or offline. */
const CHECK_ATTEMPTS = 2;
const HEALTHY_BASELINE: PreReleaseHealthBaseline = { errorRates: {}, failingChecks: [] };

interface ReleaseContext {
  readonly author: ReleaseAuthorAndTime;
  /** The command line that runs gvfx, for use in messages. */
  readonly gvfx: string;
  readonly write: (text: string) => void;
  readonly reporter?: StepReporter;
  readonly signal: AbortSignal;
}

export type ReleaseResult =
  | { readonly outcome: "declined" }
  | {
      /** "reverted": the release failed, and the one before it was restored. */
      readonly outcome: "released" | "rolled-back" | "reverted";
      readonly serving: Release;
      /** Why the release was reverted. */
      readonly failure?: string;
      /** The job at fault, if it is known. */
      readonly failedJob?: string;
      /** The checks that did not pass for the release that is now deployed. */
      readonly warnings: readonly string[];
    };

export class ReleaseProcedure {
  /** The release history, including changes that `save` has not stored yet. */
  private history: ReleaseHistory = { version: 1, releases: [] };
  /** Whether this run has begun to change the platform. */
  private began = false;
  /** Warnings that are repeated at the confirmation prompt. */
  private readonly warnings: string[] = [];

  constructor(
    private readonly operations: ReleaseOperations,
    private readonly context: ReleaseContext,
  ) {}

  /** Builds and releases a commit. It replaces an unfinished release of another commit. */
  release(wanted: AppCommit): Promise<ReleaseResult> {
    const monitor = monitorBaseline((signal) => this.operations.measureBaseline(signal), this.context.signal);
    return this.buildAndDeploy(wanted, monitor).finally(monitor.stop);
  }

  private async buildAndDeploy(wanted: AppCommit, monitor: BaselineMonitor): Promise<ReleaseResult> {
    const { operations } = this;
    const { commit, subject } = wanted;
    const before = await this.step("Check the platform and the commit", async () => {
      const serving = await this.loadHistory();
      this.warn(await operations.reviewCommit(wanted, serving.commit));
      // The platform's fault is reported first, because it may be why the review failed.
      await settleAll([operations.checkPlatform(), this.reviewFunctions(commit, serving)]);
      return serving.images;
    });
    // Take the Consul lock after the build and the pull, which can take hours and must not block an urgent rollback.
    const images = await this.step(`Prepare the images of ${abbreviateCommit(commit)}`, (report) =>
      operations.prepareImages(commit, before, report),
    );
    const changed = APP_IMAGE_ROLES.filter((role) => images[role].digest !== before[role].digest);
    this.context.write(`Changed images: ${changed.join(", ") || "none"}`);
    await this.pull(images);
    return this.underClaim(async (serving) => {
      const { pending } = this.history;
      await operations.fetchFunctions(serving.functions);
      // If an unfinished release is deployed, do not measure its health as the baseline for the new one, because it has
      // not passed its checks.
      if (pending) monitor.stop();
      const readBaseline = async (): Promise<PreReleaseHealthBaseline> =>
        pending ? (pending.baseline ?? HEALTHY_BASELINE) : this.step("Measure the running release", monitor.finish);
      const id = nextReleaseId(this.history);
      const release = { id, commit, subject, images, functions: commit, previous: serving.id, ...this.context.author };
      return this.deployOrRevert({ ...release, kind: "release" }, serving, readBaseline);
    });
  }

  /** Finishes the unfinished release or rollback. */
  resume(): Promise<ReleaseResult> {
    return this.underClaim(async (serving) => {
      const { pending } = this.history;
      if (!pending)
        throw new Error(
          `there is no release to resume: another process has finished it\nFix: see its result with ${this.context.gvfx} release list`,
        );
      this.context.write(`Resuming ${formatRelease(pending)}, which ${pending.by} began at ${pending.at}`);
      if (pending.kind === "rollback") return this.restore(pending, pending, true);
      if (pending.failure !== undefined) return this.restore(pending, serving, true);
      await this.reviewFunctions(pending.functions, serving);
      await this.pull(pending.images);
      return this.deployOrRevert(pending, serving, async () => pending.baseline!);
    });
  }

  /** Restores the release with this id, by default the previous one. */
  rollBack(id: number | undefined): Promise<ReleaseResult> {
    return this.underClaim(() => {
      const { pending } = this.history;
      if (pending?.kind === "rollback" && (id ?? pending.restores) === pending.restores)
        return this.restore(pending, pending, true);
      const target = selectRollbackTarget(this.history, id, `${this.context.gvfx} release list`);
      const { commit, subject, images, functions, previous } = target;
      const rollback: PendingRelease = {
        ...{ id: nextReleaseId(this.history), kind: "rollback", restores: target.id },
        ...{ commit, subject, images, functions, previous, ...this.context.author },
      };
      this.context.write(`Rolling back to ${formatRelease(target)} ${subject}`.trimEnd());
      return this.restore(rollback, rollback, true);
    });
  }

  private async deployOrRevert(
    planned: PendingRelease,
    serving: Release,
    readBaseline: () => Promise<PreReleaseHealthBaseline>,
  ): Promise<ReleaseResult> {
    const { operations, context } = this;
    const release = { ...planned };
    let warnings: string[];
    try {
      const addBaseline = async (): Promise<void> => void (release.baseline = await readBaseline());
      if (!(await runDetectingSuspendOrDisconnect(() => this.deploy(release, addBaseline))))
        return { outcome: "declined" };
      warnings = await this.verify(release, release.baseline!);
    } catch (error) {
      // Do not roll back if the release failed before its Terraform plan was approved: the rollback would apply a plan
      // that nobody has reviewed.
      if (context.signal.aborted || !this.began || error instanceof InconclusiveResultError) throw error;
      await currentWriteGuard()?.check();
      context.write(
        `${formatRelease(release)} failed: ${errorMessage(error)}\nRolling back to ${formatRelease(serving)}`,
      );
      const failure = errorMessage(error).split("\n")[0].slice(0, MAX_FAILURE_LENGTH);
      // Record the failure first, so that a resumed run continues the rollback. Roll back even if Consul is down.
      const failed = { ...release, failure, failedJob: findFailedJob(error) };
      await this.save(beginRelease(this.history, failed)).catch((cause: unknown) => {
        if (isOvertaken(cause)) throw cause;
      });
      return this.restore(failed, serving, false);
    }
    // Save the history before pinning the images. If the Consul lock was skipped or lost, only this check-and-set write
    // detects that a newer release has started.
    await this.save(this.history);
    operations.pinImages(release.images);
    await this.save(finishRelease(this.history, "deployed"));
    return { outcome: "released", serving: findLastDeployedRelease(this.history)!, warnings };
  }

  /** Deploys the Convex functions before the images, because the new app may call functions that the old one lacks. */
  private deploy(release: PendingRelease, beforeConfirm: () => Promise<void>): Promise<boolean> {
    return this.step("Deploy the Convex functions and the app stack", (report) =>
      this.operations.deployApp(release.images, {
        confirm: true,
        isRollback: false,
        warnings: this.warnings,
        beforeConfirm,
        beforeApply: async () => {
          await this.begin(release);
          await this.operations.deployFunctions(release.functions, report);
        },
      }),
    );
  }

  /**
   * Verifies a deployed release against the health measured before it.
   * @returns the checks that did not pass before the release either
   * @throws Error if a check has regressed
   */
  private async verify({ images }: Release, baseline: PreReleaseHealthBaseline): Promise<string[]> {
    const { operations } = this;
    const warnings: string[] = [];
    await runDetectingSuspendOrDisconnect(
      () => this.step("Check the allocations", () => operations.waitForImages(images)),
      CHECK_ATTEMPTS,
    );
    await this.step("Watch the error rate and the worker", async (report) => {
      const { verdict, detail, job } = await operations.watchErrorRate(baseline, report);
      if (verdict === "fail") throw new ReleaseCheckFailed(detail, job);
      if (verdict === "inconclusive") warnings.push(detail);
      return detail;
    });
    return [...warnings, ...(await runDetectingSuspendOrDisconnect(() => this.verifySmoke(baseline), CHECK_ATTEMPTS))];
  }

  private async verifySmoke(baseline: PreReleaseHealthBaseline): Promise<string[]> {
    const failing = await this.smoke(baseline, "release");
    const failedBefore = (check: CheckResult): boolean => wasFailingBeforeRelease(check, baseline.failingChecks);
    const regressions = findRegressions(failing, baseline.failingChecks);
    if (regressions.length > 0)
      throw new ReleaseCheckFailed(
        `smoke checks failed: ${regressions.map(formatCheck).join("; ")}`,
        findCheckedJob(regressions[0].id),
      );
    return failing.map((check) => formatCheck(check) + (failedBefore(check) ? " (as before the release)" : ""));
  }

  /**
   * Restores a release's images, then its Convex functions, because the newer app may fail with the older functions.
   * @param pending the rollback, or the failed release that is reverted
   */
  private async restore(pending: PendingRelease, target: Release, confirm: boolean): Promise<ReleaseResult> {
    const { operations } = this;
    await operations.fetchFunctions(target.functions);
    const prepared = this.prepareRollback(target, confirm);
    const approved = await this.step("Restore the app stack", () =>
      operations.deployApp(target.images, {
        confirm,
        isRollback: true,
        warnings: this.warnings,
        beforeConfirm: () => prepared.then(() => this.context.signal.throwIfAborted()),
        beforeApply: async () => {
          if (confirm) await this.begin(pending);
          await currentWriteGuard()?.check();
          operations.pinImages(target.images);
        },
      }),
    ).finally(() => prepared);
    if (!approved) return { outcome: "declined" };
    await this.step("Check the allocations", () => operations.waitForImages(target.images));
    await this.step("Restore the Convex functions", (report) =>
      operations.deployFunctions(target.functions, report).catch((error: unknown) => {
        throw new Error(
          `the images are restored, but Convex still runs the newer functions: ${errorMessage(error)}\n` +
            "Convex refuses a schema that the stored documents do not match. In that case, release a commit whose schema accepts them.",
          { cause: error },
        );
      }),
    );
    const warnings = (await this.smoke(pending.baseline, "rollback")).map(formatCheck);
    const { failure, failedJob } = pending;
    await this.save(finishRelease(this.history, failure === undefined ? "deployed" : "failed"));
    const serving = findLastDeployedRelease(this.history)!;
    return { outcome: failure === undefined ? "rolled-back" : "reverted", serving, failure, failedJob, warnings };
  }

  /**
   * Warns about schema differences before a rollback, and pulls the images for a manual one. It never fails, and runs
   * while Terraform plans.
   * @param isManual false for an automatic rollback, whose images are still on the nodes
   */
  private async prepareRollback(target: Release, isManual: boolean): Promise<void> {
    const { operations, history } = this;
    const running = [findLastDeployedRelease(history)!, ...(history.pending ? [history.pending] : [])];
    const changes = new Set<string>();
    for (const { functions } of running.filter((release) => release.functions !== target.functions))
      try {
        await operations.fetchFunctions(functions);
        for (const change of operations.listSchemaChanges(functions, target.functions)) changes.add(change);
      } catch (error) {
        changes.add(`the schemas were not compared: ${errorMessage(error).split("\n")[0]}`);
      }
    this.context.write(
      "A rollback does not undo orders, written data, or changes to secrets and the environment file.",
    );
    this.warn([...changes]);
    if (!isManual) return;
    // Turn errors into warnings, because a failure to inspect the Convex functions or to pull the images must not
    // prevent a rollback.
    const toWarning = (error: unknown): void => this.warn([errorMessage(error).split("\n")[0]]);
    if (changes.size > 0)
      await operations.reviewFunctions(target.functions).then((found) => this.warn(found), toWarning);
    await this.pull(target.images).catch(toWarning);
  }

  private async reviewFunctions(functions: string, serving: Release): Promise<void> {
    const { operations } = this;
    await operations.fetchFunctions(serving.functions);
    await operations.fetchFunctions(functions);
    this.warn([
      ...operations.listSchemaChanges(serving.functions, functions),
      ...(await operations.reviewFunctions(functions)),
    ]);
  }

  private async pull(images: AppImages): Promise<void> {
    this.warn(
      await this.step("Pull the images onto the nodes", (report) => this.operations.pullImages(images, report)),
    );
  }

  private warn(warnings: readonly string[]): void {
    this.warnings.push(...warnings);
    for (const warning of warnings) this.context.write(`Warning: ${warning}`);
  }

  /** Runs the smoke checks. @returns the smoke checks that did not pass */
  private async smoke(
    baseline: PreReleaseHealthBaseline | undefined,
    after: "release" | "rollback",
  ): Promise<CheckResult[]> {
    let failing: CheckResult[] = [];
    await this.step("Run the smoke checks", async () => {
      const checks = await this.operations.runSmokeChecks(baseline?.failingChecks ?? [], after);
      failing = checks.filter(({ outcome }) => outcome.verdict !== "pass");
      return `${checks.length - failing.length} of ${checks.length} passed`;
    });
    return failing;
  }

  /** Runs `work` under the Consul lock, after loading the history. Explains how to resume a release left unfinished. */
  private underClaim(work: (serving: Release) => Promise<ReleaseResult>): Promise<ReleaseResult> {
    const { gvfx, signal, write } = this.context;
    const describePending = (): string | undefined => {
      const { pending } = this.history;
      return pending && `${formatRelease(pending)} is unfinished.\nFix: ${formatUnfinishedReleaseHint(pending, gvfx)}`;
    };
    return this.operations.underClaim(async () => {
      const serving = await this.loadHistory();
      try {
        const result = await work(serving);
        const pending = describePending();
        if (pending) write(pending);
        return result;
      } catch (error) {
        if (isOvertaken(error)) throw error;
        const pending = describePending();
        if (signal.aborted)
          throw new CommandInterrupted(`interrupted: ${pending ?? "nothing was changed"}`, { cause: error });
        throw pending ? new Error(`${errorMessage(error)}\n${pending}`, { cause: error }) : error;
      }
    });
  }

  /** Loads the release history. @returns the release that was last deployed completely */
  private async loadHistory(): Promise<Release> {
    const { operations, context } = this;
    const [stored, images] = await Promise.all([operations.history.read(), operations.readDeployedImages()]);
    this.history = recordDeployedImages(stored, images, operations.findDataMoveFunctions(), context.author);
    return findLastDeployedRelease(this.history)!;
  }

  private async begin(pending: PendingRelease): Promise<void> {
    this.context.signal.throwIfAborted();
    await this.save(beginRelease(this.history, pending));
    this.began = true;
  }

  /**
   * Stores the release history. If it has a pending release, the in-memory copy is updated even if the write fails,
   * because the write may have succeeded despite the error.
   */
  private async save(history: ReleaseHistory): Promise<void> {
    if (history.pending) this.history = history;
    await this.operations.history.write(history);
    this.history = history;
  }

  private async step<T>(title: string, run: (report: StepProgressCallback) => Promise<T>): Promise<T> {
    const { reporter, signal } = this.context;
    let result!: T;
    await runProcedure(
      { steps: [{ title, run: async ({ report }) => (result = await run(report)) }] },
      { reporter, signal },
    );
    // A check that was interrupted has no valid result.
    signal.throwIfAborted();
    return result;
  }
}

const formatCheck = ({ title, outcome }: CheckResult): string => `${title}: ${indentFurtherLines(outcome.detail)}`;
const isOvertaken = (error: unknown): boolean =>
  error instanceof ProblemError && error.id === "release-history-changed";
