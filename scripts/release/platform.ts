/** Implements a release's operations with an environment's Nomad, Consul, Convex, registry and Terraform. */
import { join } from "node:path";
import { APP_IMAGE_ROLES, type AppImageRole, type ImageRole, type LockedImage } from "../../contracts/images";
import { ProblemError } from "../../contracts/problem";
import { Duration } from "../../contracts/units";
import { imageLock } from "../../environments/files";
import { gvfxInvocation } from "../command/invocation";
import { createLockedApplyRunner } from "../deploy/claim";
import { checkStackDependencies } from "../deploy/dependencies";
import type { BuildFlags } from "../deploy/images/build";
import { describeMissingSecrets } from "../deploy/secrets";
import { deployOneStack } from "../deploy/stacks";
import { describeDueRenewal } from "../keys/rotation/certificates";
import { openStoredClaims } from "../procedure/open-claims";
import { DATA_MOVE_FUNCTIONS, openReleaseHistory, type AppImages } from "../systems/app/release-history";
import type { CommandContext } from "../systems/command-context";
import { createConvexAccess } from "../systems/convex/access";
import { createConvexCli } from "../systems/convex/cli";
import { ConvexInstance } from "../systems/convex/instance";
import { formatUpdatedLock, imageLockPath, updateImageLock } from "../systems/image-lock";
import { NomadApi } from "../systems/nomad/api";
import { readAppJobImages, type AppJobImages } from "../systems/nomad/app-images";
import { readEarliestExpiry } from "../systems/nomad/certificates";
import { replaceFile } from "../systems/replace-file";
import { synthesizeCached } from "../systems/terraform/synth-cache";
import { Terraform } from "../systems/terraform/terraform";
import type { AppSource } from "./app-source";
import { openGateways, runSmokeOnce, waitForImages, waitForSmokeChecks } from "./checks";
import { measureErrorRates, watchErrorRate } from "./error-rate";
import { buildReleaseImages, findMissingImages } from "./images";
import type { ReleaseWorld } from "./world";

/** As long as the smoke checks, which run at the same time. */
const BASELINE_DURATION = Duration.seconds(15);
/** Outlasts a leader election, which must not fail a release. */
const NOMAD_LEADER_TIMEOUT = Duration.seconds(30);

export interface PlatformReleaseOptions extends BuildFlags {
  readonly source: AppSource;
  /** Prompts the operator. @default plans are applied without confirmation */
  readonly ask?: (question: string) => Promise<string>;
}

/** Folder for the files that releases keep on this machine. */
export const releasesFolder = (environment: string): string => join(".gvfx", environment, "releases");

const toLockEntries = (images: AppImages): Map<ImageRole, LockedImage> =>
  new Map(APP_IMAGE_ROLES.map((role) => [role, images[role]]));

export function createReleaseWorld(context: CommandContext, options: PlatformReleaseOptions): ReleaseWorld {
  const { env, connection, variables, write, logError, signal } = context;
  const { source, ask } = options;
  const gvfx = gvfxInvocation(env.name);
  const terraform = new Terraform(env);
  const convex = createConvexAccess(connection, "nomad");
  /** Declares the worker's restart as planned downtime on the claim, from Terraform's output. */
  let trackDowntime: (line: string) => void = () => undefined;

  const readJobs = async (): Promise<AppJobImages[]> => {
    const jobs = await readAppJobImages(
      new NomadApi({ ...connection.nomad("reader"), leaderTimeout: NOMAD_LEADER_TIMEOUT }),
    );
    if (jobs) return jobs;
    throw new ProblemError(
      "app-not-deployed",
      {},
      `the app stack is not deployed\nA release replaces a running app.\nFix: ${gvfx} deploy`,
    );
  };
  /** A deploy may run beside a suspended data move or restore, but new functions would change their half-copied data. */
  const refuseUnfinishedDataWork = async (): Promise<void> => {
    const claims = openStoredClaims(connection);
    const claim = (await claims.all()).find(({ kind }) => kind === "data-move" || kind === "restore");
    if (claim) throw claims.refusal(claim);
  };

  return {
    history: openReleaseHistory(connection),
    async underClaim<T>(work: () => Promise<T>): Promise<T> {
      let result!: T;
      await createLockedApplyRunner({ connection, logError, signal, yes: !ask, ask })("app", async (track) => {
        trackDowntime = track;
        await refuseUnfinishedDataWork();
        result = await work();
      });
      return result;
    },
    async checkPlatform() {
      const renewal = describeDueRenewal(env, await readEarliestExpiry(connection), Date.now());
      if (renewal) write(renewal);
      await refuseUnfinishedDataWork();
      await new ConvexInstance(convex).tables();
      await synthesizeCached(env);
      const { refused } = await checkStackDependencies(env, ["foundation", "data-plane"], terraform);
      if (refused.length > 0) throw new Error(`${refused.join("; ")}\nNothing was changed.\nFix: ${gvfx} deploy`);
    },
    async readDeployedImages() {
      const [jobs, lock] = [await readJobs(), imageLock(env)];
      const image = (role: AppImageRole): AppImages[AppImageRole] => {
        const digest = jobs.find((job) => job.role === role)!.registered;
        return { digest, source: lock[role].digest === digest ? lock[role].source : null };
      };
      return { backend: image("backend"), frontend: image("frontend"), rlService: image("rlService") };
    },
    findDataMoveFunctions() {
      const { app } = env.dataMove;
      return app?.from === "folder" ? DATA_MOVE_FUNCTIONS : app?.revision;
    },
    buildImages: (commit, report) =>
      source.withCheckout(commit, (folder) =>
        buildReleaseImages(connection, { ...options, commit, folder, report, signal }),
      ),
    findMissingImages: (images) => findMissingImages(connection, images),
    pinImages: (images) => void updateImageLock(imageLockPath(env), toLockEntries(images)),
    fetchFunctions: (functions) => source.fetchFunctions(functions),
    listSchemaChanges: (from, to) => source.listSchemaChanges(from, to),
    async deployFunctions(functions, onLine) {
      const cli = createConvexCli(convex, { variables, onLine, signal });
      await cli.deploy(source.functionsFolder(functions), { changeLargeIndexes: true });
      write(`  Convex runs the functions of ${functions}`);
    },
    async deployApp(images, { confirm, beforeApply }) {
      // Plan with a copy of the lock file, so that the real one never names images that have not passed their checks.
      const lockFile = join(releasesFolder(env.name), "candidate.lock.json");
      replaceFile(lockFile, formatUpdatedLock(imageLock(env), toLockEntries(images)));
      let applied = false;
      const approved = await deployOneStack({ ...env, images: { ...env.images, lockFile } }, "app", {
        terraform,
        synthesize: synthesizeCached,
        lackedSecrets: (_, jobs) => describeMissingSecrets(connection, jobs),
        ask: confirm ? ask : undefined,
        async underClaim(_, apply) {
          applied = true;
          await beforeApply();
          await apply(trackDowntime);
        },
        // `checkPlatform` checks the earlier stacks for a release, and a rollback must not depend on them.
        alone: true,
        isRelease: true,
        write: (text) => write(text.replace(/^(?=.)/gm, "  ")),
        signal,
      });
      if (approved && !applied) await beforeApply();
      return approved;
    },
    waitForImages: (images) => waitForImages(readJobs, images, { signal }),
    async measureBaseline() {
      const gateways = await openGateways(connection);
      const [errorRates, checks] = await Promise.all([
        measureErrorRates({ gateways, duration: BASELINE_DURATION, signal }),
        runSmokeOnce(connection, signal),
      ]);
      return {
        errorRates,
        failingChecks: checks.flatMap(({ id, outcome }) => (outcome.verdict === "pass" ? [] : [id])),
      };
    },
    async watchErrorRate({ errorRates: before }, report) {
      const { watch: duration, maxErrorRate } = env.rollout;
      const gateways = await openGateways(connection);
      return watchErrorRate({ gateways, duration, signal }, { maxErrorRate, before }, report);
    },
    runSmokeChecks: (failing) => waitForSmokeChecks(() => runSmokeOnce(connection, signal), failing, { signal }),
  };
}
