/** The builder function of every platform job. */
import type { ImageLock } from "../../contracts/images";
import type { JobKey } from "../../contracts/services";
import type { Environment } from "../../environments/schema";
import { gatewayJob } from "../gateway/job";
import { metricsJob } from "../metrics/job";
import type { JobSpec } from "../nomad/spec";
import { apiJob, frontendJob, rlServiceJob } from "./app";
import { backupJob } from "./backup";
import { backupRehearsalJob } from "./backup-rehearsal";
import { backupStreamJob } from "./backup-stream";
import { binanceBackfillJob, binanceJob } from "./binance";
import { convexJob } from "./convex";
import { guardianJob } from "./guardian";
import { objectstoreJob } from "./objectstore";
import { postgresJob } from "./postgres";
import { imagePrepullJob } from "./prepull";
import { buildMarketDataTrimJob } from "./trim";
import { workerJob } from "./worker";

export const JOB_BUILDERS: Readonly<Record<JobKey, (env: Environment, lock: ImageLock) => JobSpec>> = {
  postgres: postgresJob,
  objectstore: objectstoreJob,
  convex: convexJob,
  api: apiJob,
  frontend: frontendJob,
  rlService: rlServiceJob,
  worker: workerJob,
  gateway: gatewayJob,
  guardian: guardianJob,
  backup: backupJob,
  backupStream: backupStreamJob,
  backupRehearsal: backupRehearsalJob,
  images: imagePrepullJob,
  trim: buildMarketDataTrimJob,
  binance: binanceJob,
  binanceBackfill: binanceBackfillJob,
  metrics: metricsJob,
};
