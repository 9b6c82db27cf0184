/** `gvfx lab status`: is all well, and if not, what helps? */
import type { Command } from "commander";
import type { Environment, Lab } from "../../../environments/schema";
import { framed, type Surroundings } from "../../command/frame";
import { STATUS } from "../../command/status";
import { claimProblems, readClaims, type ClaimsSeen } from "../../health/status/claims";
import { doorTo, helpOf, labOf } from "../../systems/doors";
import { collectStatus } from "./collect";
import { isWell, type LabStatus } from "./report";
import { textStatus } from "./text";

export interface StatusSurroundings extends Surroundings {
  /** @default what engine, Consul, OpenBao and Nomad answer */
  readonly collect?: (env: Environment, lab: Lab) => Promise<LabStatus>;
}

/** Drills use `collectStatus` alone: they wait for a healthy platform, whatever claims exist. */
async function collectWithClaims(env: Environment, lab: Lab): Promise<LabStatus & Partial<ClaimsSeen>> {
  const status = await collectStatus(env, lab);
  // An unreachable Consul is already among the problems.
  if ("error" in status.consul) return status;
  const { claims } = await readClaims(doorTo(env));
  return { ...status, claims, problems: [...status.problems, ...claimProblems(claims, helpOf(env))] };
}

export function registerStatus(
  lab: Command,
  environment: () => Environment,
  surroundings: StatusSurroundings = {},
): void {
  const { collect = collectWithClaims } = surroundings;
  lab
    .command("status")
    .description("machines, cluster and jobs, and what is not well about them")
    .option("--json", "print it as JSON", false)
    .addHelpText("after", "\nExit status: 0 when all is well, 1 when not.")
    .action(
      framed(
        environment,
        surroundings,
      )(async ({ env, answer }) => {
        const status = await collect(env, labOf(env));
        answer(status, () => textStatus(status));
        return isWell(status) ? STATUS.well : STATUS.notWell;
      }),
    );
}
