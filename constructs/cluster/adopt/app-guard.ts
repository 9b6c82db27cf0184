/**
 * Fails every plan of the foundation stack while a pre-existing (adopted) Nomad cluster runs the trading app in jobs
 * outside the platform's namespace.
 */
import { DataNomadAllocations } from "@cdktf/provider-nomad/lib/data-nomad-allocations";
import type { ITerraformDependable } from "cdktf";
import { Construct } from "constructs";
import { APP_JOB_ID, APP_JOBS_FIX, DUPLICATE_WORKER_WARNING } from "./app-jobs";

export interface ForeignAppGuardProps {
  /**
   * The platform's Nomad namespace. It is excluded from the check, because the platform's own jobs have the same IDs.
   */
  readonly namespace: string;
  /** Nomad's ACL bootstrap, which must complete before allocations can be listed. */
  readonly dependsOn: ITerraformDependable[];
}

export class ForeignAppGuard extends Construct {
  constructor(scope: Construct, id: string, { namespace, dependsOn }: ForeignAppGuardProps) {
    super(scope, id);
    const found = new DataNomadAllocations(this, "allocations", {
      namespace: "*",
      filter: [
        `Namespace != "${namespace}"`,
        `JobID matches "${APP_JOB_ID}"`,
        '(ClientStatus == "running" or ClientStatus == "pending" or ClientStatus == "unknown")',
      ].join(" and "),
      dependsOn,
    });
    const jobs = 'join(", ", distinct([for a in self.allocations : format("%s/%s", a.namespace, a.job_id)]))';
    found.addOverride("lifecycle.postcondition", [
      {
        condition: "${length(self.allocations) == 0}",
        error_message: `The app already runs as Nomad jobs: \${${jobs}}. ${DUPLICATE_WORKER_WARNING}. Fix: ${APP_JOBS_FIX}.`,
      },
    ]);
  }
}
