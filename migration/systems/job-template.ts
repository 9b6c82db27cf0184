/** Reads a file that a deployed job embeds. */
import { z } from "zod";
import { NomadApi, type NomadEndpoint } from "../../scripts/systems/nomad/api";

const templateSchema = z.object({ DestPath: z.string(), EmbeddedTmpl: z.string() });
const jobSchema = z.object({
  TaskGroups: z.array(z.object({ Tasks: z.array(z.object({ Templates: z.array(templateSchema).nullish() })) })),
});

/** Returns the text of a job's template, or undefined if the job or the template does not exist. */
export async function readJobTemplate(
  endpoint: NomadEndpoint,
  job: string,
  destination: string,
): Promise<string | undefined> {
  const found = jobSchema.optional().parse(await new NomadApi(endpoint).read(`/v1/job/${job}`, `the job ${job}`));
  return found?.TaskGroups.flatMap(({ Tasks }) => Tasks)
    .flatMap(({ Templates }) => Templates ?? [])
    .find(({ DestPath }) => DestPath === destination)?.EmbeddedTmpl;
}
