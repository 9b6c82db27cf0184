/** `gvfx why`: summarizes why a job or its deployment fails, in one screen. */
import { Command } from "commander";
import { listDeployedJobNames } from "../../../contracts/services";
import type { Environment } from "../../../environments/schema";
import { createCommandActionFactory } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { EXIT_CODE, declareExitCodes } from "../../command/exit-codes";
import { declareModes } from "../../command/modes";
import { createCommandHints } from "../../systems/connect";
import { NomadApi } from "../../systems/nomad/api";
import { NomadClient } from "../../systems/nomad/client";
import { findDeadAllocations, formatDeadAllocation } from "../../systems/nomad/dead-allocations";
import { formatFailedDeployment, findFailedDeployment } from "../../systems/nomad/failed-deployments";
import { resolveJobName } from "../../systems/nomad/job-names";
import { formatRecentOomKills } from "../../systems/nomad/oom-kills";
import { findJobProblems } from "./job-problems";

export function explainFailedDeploymentCommand(environment: () => Environment, io: CommandIo = {}): Command {
  const run = createCommandActionFactory(environment, io);
  return declareModes(declareExitCodes(new Command("why"), { onError: EXIT_CODE.failed }), "reads")
    .description(
      "show why jobs fail: crash loops, failed pulls and placements, failed deployments, system jobs that are down on a node, and tasks that ran out of memory",
    )
    .argument("[job...]", "jobs to check (default: all)")
    .addHelpText(
      "after",
      "\nReads NOMAD_TOKEN, and NOMAD_CACERT (PEM file) if the environment has no CA file.\n" +
        "A crashed task's output needs the operator's token and access to the secrets, which are removed from it.\n" +
        "Exit status: 0 when no task is failing or unplaced, no job's latest deployment failed and no system job is down, 1 otherwise.",
    )
    .action(
      run(async ({ env, connection, write }, jobs: readonly string[]) => {
        const endpoint = connection.nomad("reader");
        const nomad = new NomadApi(endpoint);
        const requestedJobs: readonly string[] =
          jobs.length > 0 ? jobs.map((name) => resolveJobName(name, env) ?? name) : listDeployedJobNames(env);
        const [deployments, deaths, allocations] = await Promise.all([
          Promise.all(requestedJobs.map((job) => findFailedDeployment(nomad, job))),
          Promise.all(
            requestedJobs.map((job) =>
              findDeadAllocations(nomad, job, env.nomad.adopt && env.nodes.map(({ name }) => name)),
            ),
          ),
          new NomadClient(endpoint).allocations(),
        ]);
        const failures = deployments.filter((failure) => failure !== undefined);
        const dead = deaths.flat();
        for (const failure of failures) write(formatFailedDeployment(failure, createCommandHints(env).allocation));
        for (const death of dead) write(formatDeadAllocation(death, env.nomad.namespace));
        // Compare only the job id's first segment, to include the runs of a periodic job (<job>/periodic-<time>).
        const ownAllocations = allocations.filter(({ jobId }) => requestedJobs.includes(jobId.split("/")[0]));
        const runs = ownAllocations
          .filter(({ status }) => ["pending", "running"].includes(status))
          .map(({ jobId }) => jobId);
        const found = [...new Set([...requestedJobs, ...runs])].map((job) => findJobProblems(nomad, connection, job));
        const problems = (await Promise.all(found)).flat();
        for (const problem of problems) write(await problem.describe());
        for (const line of formatRecentOomKills(ownAllocations, new Date())) write(line);
        if (failures.length + dead.length + problems.length > 0) return EXIT_CODE.failed;
        write("no task is failing, no job's latest deployment failed, and no system job is down");
        return EXIT_CODE.ok;
      }),
    );
}
