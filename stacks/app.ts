/**
 * The app stack: the replicated api, frontend and rl-service jobs, the singleton worker, and the gateway in front of
 * them.
 */
import type { Construct } from "constructs";
import { declaredJobs } from "../constructs/jobs/declared";
import type { ImageLock } from "../contracts/images";
import { ADDED_KEYS, JOBS, jobsOf } from "../contracts/services";
import type { Environment } from "../environments/schema";
import { gatewayJob } from "../constructs/gateway/job";
import { apiJob, frontendJob, rlServiceJob } from "../constructs/jobs/app";
import { JOB_BUILDERS } from "../constructs/jobs/catalog";
import { imagesJob } from "../constructs/jobs/prepull";
import { AppVariables } from "../constructs/jobs/variables";
import { workerJob } from "../constructs/jobs/worker";
import { NomadJob } from "../constructs/nomad/job";
import { nomadProvider } from "../constructs/nomad/provider";
import { configureBackend } from "../constructs/state/backend";
import { PlatformStack } from "../constructs/state/platform-stack";

export interface AppStackProps {
  readonly environment: Environment;
  readonly images: ImageLock;
  /** PEM of the CA that signed the Nomad servers' certificates, from the foundation stack. */
  readonly nomadCaPem: string;
}

export class AppStack extends PlatformStack {
  constructor(scope: Construct, id: string, props: AppStackProps) {
    super(scope, id);
    const { environment, images } = props;
    const requireImageDigests = environment.requireImageDigests;

    configureBackend(this, environment.backend);
    nomadProvider(this, { environment, caPem: props.nomadCaPem });

    const variables = new AppVariables(this, "variables", { environment }).resources;
    const deploy = { preventDestroy: false, requireImageDigests, dependsOn: variables };

    // Pre-pulls all images, including the data plane's. It has no dependencies, and nothing depends on it.
    new NomadJob(this, "images", { job: imagesJob(environment, images), preventDestroy: false, requireImageDigests });
    new NomadJob(this, "rl-service", { job: rlServiceJob(environment, images), ...deploy });
    const api = new NomadJob(this, "api", { job: apiJob(environment, images), ...deploy });
    new NomadJob(this, "frontend", { job: frontendJob(environment, images), ...deploy });
    new NomadJob(this, "worker", {
      job: workerJob(environment, images),
      ...deploy,
      // Both recreate Postgres indexes when they start. If they do so at once, the worker keeps its error until a restart.
      dependsOn: [...variables, api.resource],
      preventDestroy: environment.protect,
    });
    const deployed = jobsOf(environment);
    const added = ADDED_KEYS.filter((key) => deployed.includes(JOBS[key])).map((key) =>
      JOB_BUILDERS[key](environment, images),
    );
    for (const job of [...added, ...declaredJobs(environment, images)])
      new NomadJob(this, job.id.replace("gvfx-", ""), { job, preventDestroy: false, requireImageDigests });
    // The gateway does not depend on the services: it routes to each one as soon as that is registered in Consul.
    new NomadJob(this, "gateway", { job: gatewayJob(environment, images), preventDestroy: false, requireImageDigests });
  }
}
