/** `gvfx render`: each job as a file that `nomad job validate -json` and `nomad job run -json` take. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Command } from "commander";
import { JOB_BUILDERS } from "../../constructs/jobs/catalog";
import { jobsOf } from "../../contracts/services";
import { renderJobJson } from "../../constructs/nomad/render";
import type { Environment } from "../../environments/schema";
import { imageLock } from "../../environments/files";
import { createActionFactory } from "../systems/command-context";
import type { CommandIo } from "../command/io";
import { declareExitCodes, EXIT } from "../command/exit-codes";

/** File name and text of each job. */
export function renderedJobs(environment: Environment): { readonly file: string; readonly text: string }[] {
  const lock = imageLock(environment);
  const deployed = jobsOf(environment);
  return Object.values(JOB_BUILDERS)
    .map((build) => build(environment, lock))
    .filter(({ id }) => deployed.includes(id))
    .map((job) => ({ file: `${job.id}.nomad.json`, text: `${renderJobJson(job, 2)}\n` }));
}

export function renderCommand(environment: () => Environment, io: CommandIo = {}): Command {
  return declareExitCodes(new Command("render"), { onError: EXIT.failed })
    .description("write each Nomad job as deploy/nomad/<job>.nomad.json")
    .option("--out <folder>", "folder to write to", "deploy/nomad")
    .action(
      createActionFactory(
        environment,
        io,
      )(({ env, write }, { out }: { readonly out: string }) => {
        mkdirSync(out, { recursive: true });
        for (const { file, text } of renderedJobs(env)) {
          writeFileSync(join(out, file), text);
          write(join(out, file));
        }
      }),
    );
}
