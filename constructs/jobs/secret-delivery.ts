/** Checks that each job receives every secret that the catalog declares for it. */
import { ProblemError } from "../../contracts/problem";
import { type Secret, buildSecretCatalog } from "../../contracts/secrets";
import { JOBS } from "../../contracts/services";
import type { Environment } from "../../environments/schema";
import { listTasks } from "../guardrails/rule";
import { renderJob } from "../nomad/render";
import type { JobSpec } from "../nomad/spec";
import { secretSyntax, type SecretSyntax } from "./secret-syntax";

/**
 * Checks that each job has a template for every secret that it is declared to read.
 * @throws ProblemError that lists every undelivered secret
 */
export function requireSecretsDelivered(env: Environment, jobs: readonly JobSpec[]): void {
  const undelivered = jobs.flatMap((job) => {
    const withheld = withheldSecrets(env, job);
    const blocks = secretBlocks(job);
    return buildSecretCatalog(env)
      .filter(({ readers, field }) => readers.some((reader) => reader === job.id) && !withheld.includes(field))
      .filter((secret) => !readsSecret(blocks, secretSyntax(env), secret))
      .map(({ field }) => ({ job: job.id, field }));
  });
  if (undelivered.length === 0) return;
  throw new ProblemError(
    "secret-not-delivered",
    { undelivered },
    `secrets are declared for jobs that would start without them:\n` +
      undelivered.map(({ job, field }) => `  ${job}: no template reads ${field}\n`).join("") +
      `Fix: if a patch changes the job's Templates, address them by DestPath instead of replacing the list. ` +
      `Otherwise add the field to the job's secretEnvTemplate, or remove its path from the job's reads in contracts/services.ts`,
  );
}

/** Returns the secret fields that are deliberately not passed to a job, although its ACL policy lets it read them. */
function withheldSecrets({ dataPlane: { backup } }: Environment, { id }: JobSpec): string[] {
  return id === JOBS.backup && backup.clusterSnapshots.consul.permitted ? [] : ["CONSUL_SNAPSHOT_TOKEN"];
}

function secretBlocks(job: JobSpec): string[] {
  return listTasks(renderJob(job)).flatMap(({ Templates = [] }) =>
    Templates.map(({ EmbeddedTmpl }) => String(EmbeddedTmpl))
      // Splitting the bundled programs, which have no template actions, would only slow synth down.
      .filter((data) => data.includes("{{"))
      .flatMap((data) => data.split(/(?=\{\{ with (?:secret|nomadVar) )/)),
  );
}

function readsSecret(blocks: readonly string[], syntax: SecretSyntax, { path, field }: Secret): boolean {
  const references = [syntax.required(field), syntax.optional(field)].map((value) => `{{ ${value} `);
  return blocks.some((block) => block.startsWith(syntax.open(path)) && references.some((text) => block.includes(text)));
}
