/** `gvfx lab status`: reports the lab's health, with a suggested fix for each problem. */
import type { Command } from "commander";
import type { Environment } from "../../../environments/schema";
import { createCommandActionFactory } from "../../../scripts/systems/command-context";
import type { CommandIo } from "../../../scripts/command/io";
import { UserError } from "../../../scripts/command/errors";
import { EXIT_CODE } from "../../../scripts/command/exit-codes";
import { declareModes } from "../../../scripts/command/modes";
import {
  findIncompleteProcedureProblems,
  readProceduresInProgress,
  type ObservedProceduresInProgress,
} from "../../../scripts/health/status/claims";
import { connect, createCommandHints } from "../../../scripts/systems/connect";
import { collectLabStatus } from "./collect";
import { isLabHealthy, type LabStatus } from "./report";
import { formatLabStatus } from "./format-status";
import { requireLab } from "../../environments/require-lab";
import type { Lab } from "../../environments/schema";

export interface StatusDependencies extends CommandIo {
  /** Collects the status. @default queries Docker, Consul, OpenBao and Nomad */
  readonly collect?: (env: Environment, lab: Lab) => Promise<LabStatus>;
}

/**
 * Returns the lab's status plus the Consul locks (claims) held by running operator commands. Failure drills call
 * `collectLabStatus` instead, so that those locks do not affect their wait for a healthy platform.
 */
async function collectWithClaims(
  env: Environment,
  lab: Lab,
): Promise<LabStatus & Partial<ObservedProceduresInProgress>> {
  const status = await collectLabStatus(env, lab);
  // Skip reading the command locks (claims) while Consul is unreachable. The status already reports that outage.
  if ("error" in status.consul) return status;
  const { claims } = await readProceduresInProgress(connect(env));
  return {
    ...status,
    claims,
    problems: [...status.problems, ...findIncompleteProcedureProblems(claims, createCommandHints(env))],
  };
}

export function registerLabStatusCommand(
  lab: Command,
  environment: () => Environment,
  io: StatusDependencies = {},
): void {
  const { collect = collectWithClaims } = io;
  const run = createCommandActionFactory(environment, io);
  declareModes(lab.command("status"), "reads")
    .description("show the health of the lab's machines, cluster and jobs")
    .option("--json", "print the result as JSON", false)
    .addHelpText("after", "\nExit status: 0 healthy, 1 unhealthy.")
    .action(
      run(async ({ env, printResult }) => {
        if (env.lab?.existing)
          throw new UserError(
            "this lab's platform is deployed from its simulated operator laptop, which alone has the Terraform state and the tokens.\n" +
              "Fix: check its status on that machine (lab/README.md#existing-machines)",
          );
        const status = await collect(env, requireLab(env));
        printResult(status, () => formatLabStatus(status));
        return isLabHealthy(status) ? EXIT_CODE.ok : EXIT_CODE.failed;
      }),
    );
}
