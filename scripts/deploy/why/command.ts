/** `gvfx why`: what a failed deploy of a job died of, in one screen. */
import { Command } from "commander";
import { jobsOf } from "../../../contracts/services";
import type { Environment } from "../../../environments/schema";
import { createActionFactory } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { EXIT, declareExitCodes } from "../../command/exit-codes";
import { commandHints } from "../../systems/connect";
import { NomadApi } from "../../systems/nomad/api";
import { findDeadAllocations, formatDeadAllocation } from "../../systems/nomad/dead-allocations";
import { formatFailedDeployment, findFailedDeployment } from "../../systems/nomad/failed-deployments";

export function whyCommand(environment: () => Environment, io: CommandIo = {}): Command {
  const run = createActionFactory(environment, io);
  return declareExitCodes(new Command("why"), { onError: EXIT.failed })
    .description(
      "say why the newest deployment of a job failed: version, allocation, events, and the check that had to pass; and which system job stays dead on a node",
    )
    .argument("[job...]", "jobs to look at (default: all)")
    .addHelpText(
      "after",
      "\nReads NOMAD_TOKEN, and NOMAD_CACERT (PEM file) where the environment has no authority file; the lab needs neither.\n" +
        "Exit status: 0 when no newest deployment failed and no system job is dead, 1 when one is.",
    )
    .action(
      run(async ({ env, connection, write }, jobs: readonly string[]) => {
        const nomad = new NomadApi(connection.nomad("reader"));
        const asked = jobs.length > 0 ? jobs : jobsOf(env);
        const [deployments, deaths] = await Promise.all([
          Promise.all(asked.map((job) => findFailedDeployment(nomad, job))),
          Promise.all(asked.map((job) => findDeadAllocations(nomad, job))),
        ]);
        const failures = deployments.filter((failure) => failure !== undefined);
        const dead = deaths.flat();
        for (const failure of failures) write(formatFailedDeployment(failure, commandHints(env).allocation));
        for (const death of dead) write(formatDeadAllocation(death, env.nomad.namespace));
        if (failures.length + dead.length > 0) return EXIT.failed;
        write("no job's newest deployment failed, and no system job is dead");
        return EXIT.ok;
      }),
    );
}
