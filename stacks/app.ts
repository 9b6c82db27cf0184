/**
 * The app stack: the replicated api, frontend and rl-service jobs, the singleton worker, and the gateway in front of
 * them.
 */
import type { Construct } from "constructs";
import type { ImageLock } from "../contracts/images";
import type { Environment } from "../environments/schema";
import { gatewayJob } from "../constructs/gateway/job";
import { apiJob, frontendJob, rlServiceJob } from "../constructs/jobs/app";
import { binanceBackfillJob, binanceJob } from "../constructs/jobs/binance";
import { declaredJobs } from "../constructs/jobs/declared";
import { imagePrepullJob } from "../constructs/jobs/prepull";
import { serviceJobs } from "../constructs/jobs/service";
import { buildMarketDataTrimJob } from "../constructs/jobs/trim";
import { AppVariables } from "../constructs/jobs/variables";
import { workerJob } from "../constructs/jobs/worker";
import { metricsJob } from "../constructs/metrics/job";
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

    configureBackend(this, environment.backend);
    nomadProvider(this, { environment, caPem: props.nomadCaPem });

    const variables = new AppVariables(this, "variables", { environment }).resources;
    const deploy = { preventDestroy: false, requireImageDigests: environment.requireImageDigests };
    const afterVariables = { ...deploy, dependsOn: variables };

    // This job pre-pulls the container images of all stacks onto the nodes. It is independent of the other jobs.
    new NomadJob(this, "images", { job: imagePrepullJob(environment, images), ...deploy });
    new NomadJob(this, "rl-service", { job: rlServiceJob(environment, images), ...afterVariables });
    const api = new NomadJob(this, "api", { job: apiJob(environment, images), ...afterVariables });
    new NomadJob(this, "frontend", { job: frontendJob(environment, images), ...afterVariables });
    new NomadJob(this, "worker", {
      job: workerJob(environment, images),
      ...deploy,
      // The worker has no canary. It shares the API's image, so an image that cannot start never stops ingestion.
      dependsOn: [...variables, api.resource],
      preventDestroy: environment.protect,
    });
    // The gateway does not depend on the services: it routes to each one as soon as that is registered in Consul.
    new NomadJob(this, "gateway", { job: gatewayJob(environment, images), ...deploy });

    if (environment.metrics) new NomadJob(this, "metrics", { job: metricsJob(environment, images), ...deploy });
    if (environment.marketDataRetention)
      new NomadJob(this, "trim", { job: buildMarketDataTrimJob(environment, images), ...deploy });
    if (environment.binance) {
      new NomadJob(this, "binance", { job: binanceJob(environment, images), ...deploy });
      new NomadJob(this, "binance-backfill", { job: binanceBackfillJob(environment, images), ...deploy });
    }

    // The operator's own jobs: the environment's `services` and `app.jobs`.
    for (const job of [...serviceJobs(environment, images), ...declaredJobs(environment, images)])
      new NomadJob(this, job.id.replace("gvfx-", ""), { job, ...deploy });
  }
}
