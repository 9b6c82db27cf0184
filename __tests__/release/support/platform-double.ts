/** A double of everything that a release touches: Consul, Nomad, Convex, the registry and the lock file. */
import { createHash } from "node:crypto";
import { failedOutcome, inconclusiveOutcome, passedOutcome } from "../../../scripts/command/outcome";
import type { MarketDataReportOrError } from "../../../scripts/data/backfill/worker-report";
import type { CheckResult } from "../../../scripts/health/acceptance/result";
import { checkMarketDataReport, listPreReleaseFailingCheckIds } from "../../../scripts/release/market-data-checks";
import type { ReleaseOperations } from "../../../scripts/release/operations";
import { createReleaseHistoryStore, type AppImages } from "../../../scripts/systems/app/release-history";
import { reportAt } from "../../health/acceptance/support/worker-report";

/** The time at which the worker's report is judged. Its task started five minutes earlier. */
export const NOW = 300_000;

export type Defect = "never healthy" | "fails requests" | "fails a smoke check" | "functions refused";

/** @param tag by default as release 67f78c0f wrote it */
export function imagesOf(commit: string, tag = `gvfx-${commit}-0123456789ab`): AppImages {
  const image = (role: string) => ({
    digest: `sha256:${createHash("sha256")
      .update(role + commit)
      .digest("hex")}`,
    source: tag,
  });
  return { backend: image("backend"), frontend: image("frontend"), rlService: image("rlService") };
}

export class PlatformDouble {
  /** The value of Consul's key. */
  history: string | undefined;
  lock: AppImages;
  jobs: AppImages;
  functions: string;
  dataMoveFunctions: string | undefined;
  readonly defects = new Map<string, Defect>();
  /** Smoke checks that fail whatever runs. */
  readonly brokenChecks: string[] = [];
  /** The worker's report, by commit. Any other commit's rows equal the exchange's. */
  readonly reports = new Map<string, MarketDataReportOrError>();
  schemaChanges: string[] = [];
  unreadableGateway = false;
  builds = 0;
  /** Every change of the images or the functions, in order. */
  readonly changes: string[] = [];
  /** Called before and after every operation. A test throws from it to fail or kill the release there. */
  checkpoint: (name: string) => void = () => undefined;

  /** @param commit the commit that `gvfx images push` and `gvfx deploy` have deployed */
  constructor(commit: string) {
    this.lock = this.jobs = imagesOf(commit, commit);
    this.functions = commit;
  }

  private defectOf(images: AppImages): Defect | undefined {
    return [...this.defects].find(([commit]) => imagesOf(commit).backend.digest === images.backend.digest)?.[1];
  }

  private checkReport(): CheckResult[] {
    const own = [...this.reports].find(([commit]) => imagesOf(commit).backend.digest === this.jobs.backend.digest);
    return checkMarketDataReport(own ? own[1] : reportAt(NOW), 0, NOW);
  }

  private at<T>(name: string, effect: () => T): T {
    this.checkpoint(`before ${name}`);
    const result = effect();
    this.checkpoint(`after ${name}`);
    return result;
  }

  operations(ask?: (question: string) => Promise<string>): ReleaseOperations {
    const kv = {
      read: async () =>
        this.at("read", () => (this.history === undefined ? undefined : { value: this.history, index: 1 })),
      write: async (_: string, value: string) => this.at("write", () => Boolean((this.history = value))),
    };
    return {
      history: createReleaseHistoryStore(kv, "gvfx/evidence/releases"),
      underClaim: (work) => work(),
      checkPlatform: async () => this.at("check", () => undefined),
      readDeployedImages: async () => this.at("jobs", () => this.jobs),
      findDataMoveFunctions: () => this.dataMoveFunctions,
      prepareImages: async (commit) => this.at("build", () => (this.builds++, imagesOf(commit))),
      reviewCommit: async () => [],
      reviewFunctions: async () => this.at("review", () => []),
      pullImages: async () => this.at("pull", () => []),
      pinImages: (images) => void this.at("pin", () => (this.lock = images)),
      fetchFunctions: async () => this.at("fetch", () => undefined),
      listSchemaChanges: (from, to) => (from === to ? [] : this.schemaChanges),
      deployFunctions: async (functions) =>
        this.at("functions", () => {
          if (this.defects.get(functions) === "functions refused") throw new Error("Schema validation failed");
          this.changes.push(`functions ${(this.functions = functions)}`);
        }),
      deployApp: async (images, { confirm, beforeConfirm, beforeApply }) => {
        const changed = this.at("plan", () => images.backend.digest !== this.jobs.backend.digest);
        await beforeConfirm();
        if (changed && confirm && ask && (await ask("Deploy app? [y/N] ")) !== "y") return false;
        await beforeApply();
        // Nomad deploys each job separately, and reverts only the unhealthy one.
        this.at("apply of the frontend", () => (this.jobs = { ...this.jobs, frontend: images.frontend }));
        this.at("apply", () => {
          if (this.defectOf(images) === "never healthy") throw new Error("gvfx-api version 2 failed to deploy");
          this.changes.push(`images ${(this.jobs = images).backend.source}`);
        });
        return true;
      },
      waitForImages: async (images) => this.at("wait", () => (expect(this.jobs).toEqual(images), "7 run the images")),
      measureBaseline: async () =>
        this.at("baseline", () => ({
          errorRates: { api: Number(this.defectOf(this.jobs) === "fails requests") },
          failingChecks: [...this.brokenChecks, ...listPreReleaseFailingCheckIds(this.checkReport())],
        })),
      watchErrorRate: async ({ errorRates }) =>
        this.at("watch", () => {
          if (this.defectOf(this.jobs) === "fails requests" && !errorRates.api)
            return failedOutcome("30 of 60 requests to api failed", "");
          return this.unreadableGateway
            ? inconclusiveOutcome("a gateway cannot be read", "")
            : passedOutcome("none failed");
        }),
      runSmokeChecks: async (_, after) =>
        this.at("smoke", () => [
          ...["api-health", "fresh"].map((id) => {
            const defective = id === "api-health" && this.defectOf(this.jobs) === "fails a smoke check";
            return {
              id,
              title: id,
              outcome:
                defective || this.brokenChecks.includes(id) ? failedOutcome("it fails", "") : passedOutcome("ok"),
            };
          }),
          ...(after === "release" ? this.checkReport() : []),
        ]),
    };
  }

  /** The platform's state, without the times and authors in the history. */
  state() {
    const history =
      this.history && JSON.parse(this.history, (key, value) => (key === "at" || key === "by" ? undefined : value));
    return { history, lock: this.lock, jobs: this.jobs, functions: this.functions };
  }
}
