/** The data-plane stack: Postgres, MinIO, Convex, and the jobs that back them up. */
import type { Construct } from "constructs";
import type { ImageLock } from "../contracts/images";
import type { Environment } from "../environments/schema";
import { backupJob } from "../constructs/jobs/backup";
import { backupRehearsalJob } from "../constructs/jobs/backup-rehearsal";
import { backupStreamJob } from "../constructs/jobs/backup-stream";
import { convexJob } from "../constructs/jobs/convex";
import { objectstoreJob } from "../constructs/jobs/objectstore";
import { postgresJob } from "../constructs/jobs/postgres";
import { volumeBackupJobs } from "../constructs/jobs/volume-backup";
import { NomadJob } from "../constructs/nomad/job";
import { nomadProvider } from "../constructs/nomad/provider";
import { configureBackend } from "../constructs/state/backend";
import { PlatformStack } from "../constructs/state/platform-stack";

export interface DataPlaneStackProps {
  readonly environment: Environment;
  readonly images: ImageLock;
  /** PEM of the CA that signed the Nomad servers' certificates, from the foundation stack. */
  readonly nomadCaPem: string;
}

export class DataPlaneStack extends PlatformStack {
  constructor(scope: Construct, id: string, props: DataPlaneStackProps) {
    super(scope, id);
    const { environment, images } = props;
    const deploy = { preventDestroy: environment.protect, requireImageDigests: environment.requireImageDigests };

    configureBackend(this, environment.backend);
    nomadProvider(this, { environment, caPem: props.nomadCaPem });

    const postgres = new NomadJob(this, "postgres", { job: postgresJob(environment, images), ...deploy });
    const objectstore = new NomadJob(this, "objectstore", { job: objectstoreJob(environment, images), ...deploy });
    new NomadJob(this, "convex", {
      job: convexJob(environment, images),
      ...deploy,
      dependsOn: [postgres.resource, objectstore.resource],
    });
    // The backup job needs no destroy protection: its data is on a host volume, which outlives the job.
    const backup = new NomadJob(this, "backup", {
      job: backupJob(environment, images),
      ...deploy,
      preventDestroy: false,
      dependsOn: [postgres.resource, objectstore.resource],
    });
    new NomadJob(this, "backup-rehearsal", {
      job: backupRehearsalJob(environment, images),
      ...deploy,
      preventDestroy: false,
    });
    // Deploy gvfx-backup first, because gvfx-backup-stream forces a run of that job whenever it needs a new base
    // backup.
    new NomadJob(this, "backup-stream", {
      job: backupStreamJob(environment, images),
      ...deploy,
      preventDestroy: false,
      dependsOn: [backup.resource],
    });
    for (const job of volumeBackupJobs(environment, images))
      new NomadJob(this, "volume-backup", { job, ...deploy, preventDestroy: false, dependsOn: [objectstore.resource] });
  }
}
