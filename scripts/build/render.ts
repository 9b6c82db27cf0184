/** `gvfx render`: writes each job as JSON for `nomad job run -json`, and as HCL for review. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { Command } from "commander";
import { JOB_BUILDERS } from "../../constructs/jobs/catalog";
import { declaredJobs } from "../../constructs/jobs/declared";
import { serviceJobs } from "../../constructs/jobs/service";
import type { ImageLock } from "../../contracts/images";
import { listDeployedJobNames } from "../../contracts/services";
import type { ApiJob } from "../../constructs/nomad/api";
import { renderJob, stableJson } from "../../constructs/nomad/render";
import { requireNoCredentials } from "../../environments/credentials";
import type { Environment } from "../../environments/schema";
import { DEFAULT_ENVIRONMENT } from "../../environments/output";
import { readEnvironmentImageLock } from "../../environments/files";
import { createCommandActionFactory } from "../systems/command-context";
import { imageLockPath } from "../systems/image-lock";
import type { CommandIo } from "../command/io";
import { declareExitCodes, EXIT_CODE } from "../command/exit-codes";
import { declareModes } from "../command/modes";
import { replaceFile } from "../systems/replace-file";
import { collectFileReferences } from "./hcl/file-references";
import { renderJobHcl } from "./hcl/job";
import { insertLockFileDigestLookups, withDigestPlaceholders } from "./hcl/lock-references";

const JOB_FOLDER = "deploy/nomad";

function renderJobs(environment: Environment, lock: ImageLock): ApiJob[] {
  requireNoCredentials(environment);
  const deployed = listDeployedJobNames(environment);
  return Object.values(JOB_BUILDERS)
    .map((build) => build(environment, lock))
    .filter(({ id }) => deployed.includes(id))
    .concat(serviceJobs(environment, lock), declaredJobs(environment, lock))
    .map(renderJob);
}

export function renderCommand(environment: () => Environment, io: CommandIo = {}): Command {
  return declareModes(declareExitCodes(new Command("render"), { onError: EXIT_CODE.failed }), "reads")
    .description("write each Nomad job as deploy/nomad/<job>.nomad.json")
    .option("--out <folder>", `output folder (default: "${JOB_FOLDER}")`)
    .option("--hcl", `also write <job>.nomad.hcl; except for production, by default to ${JOB_FOLDER}.<environment>`)
    .action(
      createCommandActionFactory(
        environment,
        io,
      )(({ env, write, say }, { out: chosen, hcl }: { readonly out?: string; readonly hcl?: boolean }) => {
        const out = chosen ?? JOB_FOLDER;
        mkdirSync(out, { recursive: true });
        const lock = readEnvironmentImageLock(env);
        for (const job of renderJobs(env, lock)) {
          const file = join(out, `${job.ID}.nomad.json`);
          replaceFile(file, `${stableJson(job, 2)}\n`);
          write(file);
        }
        if (!hcl) return;
        // The HCL files in deploy/nomad are committed and belong to production, so other environments use a separate
        // folder.
        const hclFolder = chosen ?? (env.name === DEFAULT_ENVIRONMENT ? JOB_FOLDER : `${JOB_FOLDER}.${env.name}`);
        mkdirSync(hclFolder, { recursive: true });
        const references = collectFileReferences(hclFolder);
        for (const job of renderJobs(env, withDigestPlaceholders(lock))) {
          const file = join(hclFolder, `${job.ID}.nomad.hcl`);
          replaceFile(file, insertLockFileDigestLookups(renderJobHcl(job, references), imageLockPath(env)));
          // Keep HCL paths off standard output: scripts pass the paths printed there to `nomad job run -json`.
          say(file);
        }
      }),
    );
}
