/** `gvfx render`: writes each job of the project's app as JSON for `nomad job run -json`, and as HCL for review. */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { Command } from "commander";
import { stableJson } from "../../../constructs/nomad/render";
import type { ImageLock } from "../../../contracts/images";
import { readEnvironmentImageLock } from "../../../environments/files";
import { getGvfxEnvValue } from "../../../environments/load";
import { DEFAULT_ENVIRONMENT } from "../../../environments/output";
import type { Environment } from "../../../environments/schema";
import { UserError } from "../../command/errors";
import { declareExitCodes, EXIT_CODE } from "../../command/exit-codes";
import type { CommandIo } from "../../command/io";
import { isRecord, parseJson } from "../../command/json";
import { declareModes } from "../../command/modes";
import { createCommandActionFactory } from "../../systems/command-context";
import { imageLockPath } from "../../systems/image-lock";
import { replaceFile } from "../../systems/replace-file";
import type { TerraformJson } from "../../systems/terraform/manifest";
import { collectFileReferences } from "./hcl/file-references";
import { isGeneratedJobFile, renderJobFile } from "./hcl/job-file";
import { insertLockFileDigestLookups, withDigestPlaceholders } from "./hcl/lock-references";
import { listJobs, readSettings, synthesizeProject } from "./project-stacks";

const JOB_FOLDER = "deploy/nomad";

type Print = (text: string) => void;

export function renderCommand(environment: () => Environment, io: CommandIo = {}): Command {
  return declareModes(declareExitCodes(new Command("render"), { onError: EXIT_CODE.failed }), "reads")
    .description("write each Nomad job as deploy/nomad/<job>.nomad.json")
    .option("--out <folder>", `output folder (default: "${JOB_FOLDER}")`)
    .option("--hcl", `also write <job>.nomad.hcl; except for production, by default to ${JOB_FOLDER}.<environment>`)
    .action(
      createCommandActionFactory(
        environment,
        io,
      )(({ env, write, say }, { out, hcl }: { readonly out?: string; readonly hcl?: boolean }) => {
        const lock = readEnvironmentImageLock(env);
        writeJsonFiles(synthesize(env, lock), out ?? JOB_FOLDER, write, say);
        // The HCL files in deploy/nomad are committed and belong to production, so other environments use a separate
        // folder.
        const hclFolder = out ?? (env.name === DEFAULT_ENVIRONMENT ? JOB_FOLDER : `${JOB_FOLDER}.${env.name}`);
        // Keep HCL paths off standard output: scripts pass the paths printed there to `nomad job run -json`.
        if (hcl) writeHclFiles(synthesize(env, withDigestPlaceholders(lock)), hclFolder, imageLockPath(env), say);
      }),
    );
}

function synthesize(env: Environment, images: ImageLock): TerraformJson[] {
  return Object.values(synthesizeProject(getGvfxEnvValue(env.name), images, process.env));
}

function writeJsonFiles(stacks: readonly TerraformJson[], folder: string, write: Print, say: Print): void {
  mkdirSync(folder, { recursive: true });
  const written = listJobs(stacks).flatMap(({ name, job, isLiteral }) => {
    if (!isLiteral) {
      say(`${name} gets no file: it contains a Terraform expression, whose value only an apply knows.`);
      return [];
    }
    const file = jobFilePath(folder, name, "json");
    replaceFile(file, `${stableJson(job, 2)}\n`);
    write(file);
    return [file];
  });
  // JSON has no header, so a generated file is recognized by its exact layout. Nomad's own output has another one.
  const isGenerated = (text: string): boolean => {
    const job = parseJson(text);
    return isRecord(job) && "TaskGroups" in job && text === `${stableJson(job, 2)}\n`;
  };
  removeOthers(folder, "json", written, isGenerated, say);
}

function writeHclFiles(stacks: readonly TerraformJson[], folder: string, lockFile: string, say: Print): void {
  mkdirSync(folder, { recursive: true });
  const [references, settings] = [collectFileReferences(folder), readSettings(stacks)];
  const written: string[] = [];
  const errors: string[] = [];
  for (const { name, job } of listJobs(stacks).filter(({ isLiteral }) => isLiteral)) {
    const file = jobFilePath(folder, name, "hcl");
    // It may be the source of an HclJob.
    if (existsSync(file) && !isGeneratedJobFile(readFileSync(file, "utf8"))) {
      say(`Kept ${file}, which is not a generated file.`);
      continue;
    }
    try {
      replaceFile(file, insertLockFileDigestLookups(renderJobFile(job, settings, references), lockFile));
      written.push(file);
      say(file);
    } catch (error) {
      errors.push(`${file}: ${(error as Error).message}`);
    }
  }
  removeOthers(folder, "hcl", written, isGeneratedJobFile, say);
  if (errors.length > 0) throw new UserError(errors.join("\n"));
}

function jobFilePath(folder: string, name: string, format: string): string {
  return join(folder, `${encodeURIComponent(name)}.nomad.${format}`);
}

/** Removes the generated files that this render did not write, such as those of a removed job. */
function removeOthers(
  folder: string,
  format: string,
  written: readonly string[],
  isGenerated: (text: string) => boolean,
  say: Print,
): void {
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const file = join(folder, entry.name);
    if (!entry.isFile() || !file.endsWith(`.nomad.${format}`) || written.includes(file)) continue;
    if (!isGenerated(readFileSync(file, "utf8"))) continue;
    rmSync(file);
    say(`Removed ${file}.`);
  }
}
