/** Implements a release's operations with an environment's Nomad, Consul, Convex, registry and Terraform. */
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { buildReleaseImagePullJob } from "../../constructs/jobs/prepull";
import {
  APP_IMAGE_ROLES,
  imageReference,
  type AppImageRole,
  type ImageRole,
  type LockedImage,
} from "../../contracts/images";
import { ProblemError } from "../../contracts/problem";
import { JOBS } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import { readEnvironmentImageLock } from "../../environments/files";
import { gvfxInvocation } from "../command/invocation";
import { createLockedApplyRunner } from "../deploy/claim";
import { checkStackDependencies } from "../deploy/dependencies";
import type { PlannedChange } from "../deploy/diff/plan";
import type { ImageBuildCliFlags } from "../deploy/images/build";
import { describeMissingSecrets } from "../deploy/secrets";
import { deployOneStack } from "../deploy/stacks";
import { formatCertificateRenewalWarning } from "../keys/rotation/certificates";
import { connectToProcedureClaimStore } from "../procedure/open-claims";
import { runAcceptanceChecks, type CheckResult } from "../health/acceptance/result";
import { DEPLOYED_BY_DATA_MOVE_MARKER, openReleaseHistory, type AppImages } from "../systems/app/release-history";
import type { CommandContext } from "../systems/command-context";
import type { NomadTokenAccessLevel } from "../systems/connection";
import { ConsulCluster } from "../systems/consul/cluster";
import { createConvexAccess } from "../systems/convex/access";
import { ConvexInstance } from "../systems/convex/instance";
import { formatUpdatedImageLock, imageLockPath, updateImageLock } from "../systems/image-lock";
import { NomadApi } from "../systems/nomad/api";
import { readAppJobImages, type AppJobImages } from "../systems/nomad/app-images";
import { readEarliestCertificateExpiry } from "../systems/nomad/certificates";
import type { AllocationListEntry } from "../systems/nomad/schemas";
import { replaceFile } from "../systems/replace-file";
import { listPrerequisites } from "../systems/terraform/manifest";
import { synthesizeCached } from "../systems/terraform/synth-cache";
import { Terraform } from "../systems/terraform/terraform";
import { confirm as confirmWithOperator, type Consent } from "../command/confirm";
import { synthesizeCandidate, synthesizeRollback } from "./candidate";
import type { AppSourceCodeReader } from "./app-source";
import {
  createGatewayErrorRateSources,
  runMarketDataReportChecks,
  runReleaseSmokeChecks,
  waitUntilAllocationsRunImages,
  waitForSmokeChecks,
  type SmokeOccasion,
} from "./checks";
import { measureErrorRates, watchErrorRate } from "./error-rate";
import { createConvexFunctionOperations } from "./functions";
import { ReleaseImageBuilder } from "./images";
import { listPreReleaseFailingCheckIds } from "./market-data-checks";
import { withEarlyPromotion, type PromotionClients } from "./promotion";
import { listServiceChecks } from "./service-checks";
import { pullImages } from "../deploy/images/pull";
import { checkWorkerStable, WORKER_STABLE_CHECK_ID } from "./worker-checks";
import type { ReleaseOperations } from "./operations";
import { runDetectingSuspendOrDisconnect } from "../procedure/observe";
import { isSandboxStack } from "../../environments/sandbox";

/** How long error rates are measured before a release. Long enough for 16 test requests per service. */
const BASELINE_DURATION = Duration.seconds(15);
/** How long to wait for a Nomad leader. Covers an election, which must not fail a release. */
const NOMAD_LEADER_TIMEOUT = Duration.seconds(30);

export interface PlatformReleaseOptions extends ImageBuildCliFlags {
  readonly source: AppSourceCodeReader;
  /** The tag of images that were built elsewhere. @default they are built here */
  readonly imageTag?: string;
  readonly consent: Consent;
}

export const UNCONFIRMED_RELEASE = { refusal: "Nothing was changed", flag: "--yes" };

/** Folder for the files that releases keep on this machine. */
export const releasesFolder = (environment: string): string => join(".gvfx", environment, "releases");

const toLockEntries = (images: AppImages): Map<ImageRole, LockedImage> =>
  new Map(APP_IMAGE_ROLES.map((role) => [role, images[role]]));

const changesJobWithImage = ({ type, after }: PlannedChange, images: AppImages): boolean =>
  type === "nomad_job" && APP_IMAGE_ROLES.some((role) => String(after.jobspec).includes(images[role].digest));

export function createReleaseOperations(context: CommandContext, options: PlatformReleaseOptions): ReleaseOperations {
  const { env, connection, write, logError, signal } = context;
  const { source } = options;
  const { ask, accepted } = options.consent;
  const gvfx = gvfxInvocation(env.name);
  const terraform = new Terraform(env);
  const convex = createConvexAccess(connection, "nomad");
  /**
   * Handles a line of Terraform's output. When the worker restarts, it declares planned downtime, which suppresses the
   * outage alert.
   */
  let trackDowntime: (line: string) => void = () => undefined;
  /** When the last deploy was approved, in epoch milliseconds. */
  let deployBegan = 0;

  const openNomad = (role: NomadTokenAccessLevel): NomadApi =>
    new NomadApi({ ...connection.nomad(role), leaderTimeout: NOMAD_LEADER_TIMEOUT });
  const readWorkers = (): Promise<AllocationListEntry[]> => openNomad("reader").allocations(JOBS.worker);
  const readJobs = async (): Promise<AppJobImages[]> => {
    const jobs = await readAppJobImages(openNomad("reader"), env);
    if (jobs) return jobs;
    throw new ProblemError(
      "app-not-deployed",
      {},
      `the app stack is not deployed\nA release can only update an app that is already running.\nFix: ${gvfx} deploy`,
    );
  };
  const runSmokeChecks = async (occasion: SmokeOccasion, stop = signal): Promise<CheckResult[]> => [
    ...(await runReleaseSmokeChecks(connection, readWorkers, stop, occasion)),
    ...(await runAcceptanceChecks(
      listServiceChecks(env, (job) => openNomad("reader").allocations(job), occasion.since),
      stop,
    )),
  ];
  const runAllChecks = async (occasion: SmokeOccasion, stop = signal): Promise<CheckResult[]> => [
    ...(await runSmokeChecks(occasion, stop)),
    ...(await runMarketDataReportChecks(connection, readWorkers, stop)),
  ];
  const promoteEarly = (apply: () => Promise<void>): Promise<void> => {
    const connect = (): PromotionClients => {
      const { addresses, token, transport } = connection.consul();
      return { nomad: openNomad("operator"), consul: new ConsulCluster(addresses, token, transport) };
    };
    return withEarlyPromotion({ connect, warn: write }, apply);
  };
  /**
   * Refuses a release during an unfinished data move or restore, because new Convex functions could modify the partly
   * copied data.
   */
  const refuseUnfinishedDataWork = async (): Promise<void> => {
    const claims = connectToProcedureClaimStore(connection);
    const claim = (await claims.all()).find(({ kind }) => kind === "data-move" || kind === "restore");
    if (claim) throw claims.refusal(claim);
  };

  return {
    history: openReleaseHistory(connection),
    async underClaim<T>(work: () => Promise<T>): Promise<T> {
      let result!: T;
      await createLockedApplyRunner({ connection, logError, signal, yes: accepted, ask })("app", async (track) => {
        trackDowntime = track;
        await refuseUnfinishedDataWork();
        result = await work();
      });
      return result;
    },
    async checkPlatform() {
      const renewal = formatCertificateRenewalWarning(env, await readEarliestCertificateExpiry(connection), Date.now());
      if (renewal) write(renewal);
      await refuseUnfinishedDataWork();
      await new ConvexInstance(convex).tables();
      const before = listPrerequisites((await synthesizeCached(env)).stacks, "app").filter(
        (stack) => !isSandboxStack(stack),
      );
      const { refused } = await checkStackDependencies(env, before, terraform);
      if (refused.length > 0) throw new Error(`${refused.join("; ")}\nNothing was changed.\nFix: ${gvfx} deploy`);
    },
    async readDeployedImages() {
      const [jobs, lock] = [await readJobs(), readEnvironmentImageLock(env)];
      const image = (role: AppImageRole): AppImages[AppImageRole] => {
        const digest = jobs.find((job) => job.role === role)!.registered;
        return { digest, source: lock[role].digest === digest ? lock[role].source : null };
      };
      return { backend: image("backend"), frontend: image("frontend"), rlService: image("rlService") };
    },
    findDataMoveFunctions() {
      const { app } = env.dataMove;
      return app?.from === "folder" ? DEPLOYED_BY_DATA_MOVE_MARKER : app?.revision;
    },
    reviewCommit: (wanted, running) => source.review(wanted, running),
    ...createConvexFunctionOperations(convex, source, context),
    prepareImages(commit, serving, report) {
      const images = new ReleaseImageBuilder(connection, commit, serving);
      if (options.imageTag !== undefined) return images.findPrebuilt(options.imageTag);
      return source.withCheckout(commit, (folder) => images.build({ ...options, folder, report, signal }));
    },
    async pullImages(images, report) {
      const jobs = await readJobs();
      const changed = APP_IMAGE_ROLES.filter((role) =>
        jobs.some((job) => job.role === role && job.registered !== images[role].digest),
      );
      if (changed.length === 0) return [];
      const pulls = changed.map((role) => ({ role, image: imageReference(env.images[role], images[role]) }));
      const job = buildReleaseImagePullJob(env, randomUUID().slice(0, 8), pulls);
      return pullImages(openNomad("operator"), job, { nodes: env.nodes.map(({ name }) => name), report, signal });
    },
    pinImages: (images) => void updateImageLock(imageLockPath(env), toLockEntries(images)),
    async deployApp(images, { confirm, isRollback, warnings, beforeConfirm, beforeApply }) {
      // Plan with a copy of the image lock file, so that the real file never pins images that have not passed the
      // release's checks.
      const lockFile = join(releasesFolder(env.name), "candidate.lock.json");
      replaceFile(lockFile, formatUpdatedImageLock(readEnvironmentImageLock(env), toLockEntries(images)));
      let applied = false;
      const begin = (): Promise<void> => {
        [applied, deployBegan] = [true, Date.now()];
        return beforeApply();
      };
      const consent: Consent = {
        accepted: accepted || !confirm,
        ask:
          ask &&
          ((question) => {
            for (const warning of warnings) write(`Warning: ${warning}`);
            return ask(question);
          }),
      };
      const approved = await deployOneStack({ ...env, images: { ...env.images, lockFile } }, "app", {
        terraform,
        synthesize: (candidate) => (isRollback ? synthesizeRollback : synthesizeCandidate)(candidate, images),
        lackedSecrets: (_, jobs) => describeMissingSecrets(connection, jobs),
        beforeConfirm,
        consent,
        async underClaim(_, apply) {
          await begin();
          await (isRollback ? promoteEarly(() => apply(trackDowntime)) : apply(trackDowntime));
        },
        // Deploy only the app stack: a release has already checked the other stacks, and a rollback must not need them.
        alone: true,
        isRelease: true,
        // Nobody confirms an automatic rollback, and main.ts may have been edited since the release was confirmed.
        only: confirm ? undefined : (change) => changesJobWithImage(change, images),
        write: (text) => write(text.replace(/^(?=.)/gm, "  ")),
        signal,
      });
      if (!approved || applied) return approved;
      // The plan has no changes, so Terraform did not prompt. Prompt here, because the Convex functions may change.
      await beforeConfirm();
      if (!(await confirmWithOperator(consent, { ...UNCONFIRMED_RELEASE, question: "Deploy the Convex functions?" })))
        return false;
      await begin();
      return true;
    },
    waitForImages: (images) => waitUntilAllocationsRunImages(readJobs, images, { signal }),
    async measureBaseline(stop) {
      const gateways = await createGatewayErrorRateSources(connection);
      const [errorRates, checks] = await Promise.all([
        measureErrorRates({ gateways, duration: BASELINE_DURATION, signal: stop }),
        runAllChecks({}, stop),
      ]);
      return { errorRates, failingChecks: listPreReleaseFailingCheckIds(checks) };
    },
    async watchErrorRate({ errorRates: before, failingChecks }, report) {
      const { watch: duration, maxErrorRate } = env.rollout;
      const gateways = await runDetectingSuspendOrDisconnect(() => createGatewayErrorRateSources(connection), 2);
      const findWorkerFailure = async (): Promise<string | undefined> => {
        // Ignore a failed read, because the smoke checks later read the same task events.
        const { verdict, detail } = checkWorkerStable(await readWorkers().catch(() => []), Date.now(), deployBegan);
        return verdict !== "fail" || failingChecks.includes(WORKER_STABLE_CHECK_ID) ? undefined : detail;
      };
      return watchErrorRate({ gateways, duration, signal }, { maxErrorRate, before, findWorkerFailure }, report);
    },
    runSmokeChecks(failing, after) {
      const runOnce = (): Promise<CheckResult[]> =>
        after === "release" ? runAllChecks({ since: deployBegan }) : runSmokeChecks({ isRollback: true });
      return waitForSmokeChecks(runOnce, failing, { signal });
    },
  };
}
