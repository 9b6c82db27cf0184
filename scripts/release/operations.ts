/** The operations that a release needs. platform.ts implements them for an environment, and tests with doubles. */
import type { CheckOutcome } from "../command/outcome";
import type { CheckResult } from "../health/acceptance/result";
import type { AppImages, PreReleaseHealthBaseline, ReleaseHistoryStore } from "../systems/app/release-history";

export interface AppCommit {
  readonly commit: string;
  readonly subject: string;
  /** The branch, tag or other revision by which the operator named the commit. */
  readonly name: string;
}

/** Displays what a step is doing. */
export type StepProgressCallback = (line: string) => void;

interface AppDeploy {
  /** Whether the operator must confirm the Terraform plan. False for an automatic rollback. */
  readonly confirm: boolean;
  /** Whether the images have passed a release before. They then replace the running ones as fast as possible. */
  readonly isRollback: boolean;
  /** Warnings to repeat at the confirmation prompt, because the build and plan output has scrolled them away. */
  readonly warnings: readonly string[];
  /** Runs once the plan is made, before the confirmation. It also runs if the plan has no changes. */
  readonly beforeConfirm: () => Promise<void>;
  /** Runs once the plan is approved, before the apply. It also runs if the plan has no changes. */
  readonly beforeApply: () => Promise<void>;
}

/** The outcome of monitoring a release, with the job at fault if it failed. */
export type ErrorRateOutcome = CheckOutcome & { readonly job?: string };

/**
 * The operations that a release performs. Those that change something are idempotent, so that a resumed release can
 * repeat all of them.
 */
export interface ReleaseOperations {
  readonly history: ReleaseHistoryStore;
  /** Runs `work` while holding the Consul lock (claim) that excludes other releases, deploys and procedures. */
  underClaim<T>(work: () => Promise<T>): Promise<T>;
  /** Checks the credentials, and that the stacks before `app` are deployed. @throws Error with the fix */
  checkPlatform(): Promise<void>;
  /** Returns the images of the app's Nomad jobs. An image's `source` is null unless the lock file pins it. */
  readDeployedImages(): Promise<AppImages>;
  /** Returns the commit or source of the Convex functions that the data move deployed, or undefined if unknown. */
  findDataMoveFunctions(): string | undefined;
  /** Returns warnings about a commit's git history, its files, and variables or routes that contracts/ lacks. */
  reviewCommit(wanted: AppCommit, running: string | null): Promise<string[]>;
  /** Returns warnings about the Convex functions' indexes. @throws ProblemError if the functions cannot be deployed */
  reviewFunctions(functions: string): Promise<string[]>;
  /** Returns a commit's images in the registry. Builds missing ones, and reuses deployed ones with unchanged inputs. */
  prepareImages(commit: string, serving: AppImages, report: StepProgressCallback): Promise<AppImages>;
  /** Pulls the images onto the app nodes. @returns warnings @throws Error if an available node cannot pull one */
  pullImages(images: AppImages, report: StepProgressCallback): Promise<string[]>;
  /** Pins the images in the image lock file. */
  pinImages(images: AppImages): void;
  /** Caches a release's Convex functions on this machine, so that deploying them needs no checkout. */
  fetchFunctions(functions: string): Promise<void>;
  /** Describes how the Convex and Postgres schemas of two releases differ. */
  listSchemaChanges(from: string, to: string): string[];
  deployFunctions(functions: string, report: StepProgressCallback): Promise<void>;
  /** Plans the app stack with the images, shows the plan, and applies it. @returns false if it was declined */
  deployApp(images: AppImages, deploy: AppDeploy): Promise<boolean>;
  /** Waits until every allocation of the app runs the images. @returns a summary @throws Error if one does not */
  waitForImages(images: AppImages): Promise<string>;
  measureBaseline(signal: AbortSignal): Promise<PreReleaseHealthBaseline>;
  /**
   * Monitors the error rate and the worker after a release. A problem that existed before the release gives an
   * inconclusive result instead of a failure.
   */
  watchErrorRate(baseline: PreReleaseHealthBaseline, report: StepProgressCallback): Promise<ErrorRateOutcome>;
  /**
   * Runs the smoke checks. After a rollback, it does not wait for the restored worker to first poll the exchange or to
   * compare its market data with the exchange's.
   * @param failing ids of the checks that already failed before the release; it does not wait for them to pass
   */
  runSmokeChecks(failing: readonly string[], after: "release" | "rollback"): Promise<CheckResult[]>;
}
