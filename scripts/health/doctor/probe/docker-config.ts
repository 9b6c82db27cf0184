/** Reads a node's Docker config file without exposing its secrets. */
import { z } from "zod";
import { loadShellScript } from "../../../../constructs/shell-script";
import { parseJson } from "../../../command/json";
import type { ParsedProbeOutput } from "./lines";

/** Shell functions that print the redacted Docker config, and test its credential helpers. */
export const DOCKER_CONFIG_PROBE_SCRIPT = loadShellScript("scripts/health/doctor/probe/docker-config.sh");

const optionalStringSchema = z.string().optional();
const authsSchema = z.object({
  auths: z
    .record(
      z.string(),
      z.object({ auth: optionalStringSchema, password: optionalStringSchema, identitytoken: optionalStringSchema }),
    )
    .nullish(),
});
const helpersSchema = z.object({
  credsStore: optionalStringSchema,
  credHelpers: z.record(z.string(), z.string()).optional(),
});

export type DockerConfig = z.output<typeof authsSchema> & z.output<typeof helpersSchema>;
export type CredentialHelperState = "absent" | "fails" | "answers";

/** Parses the redacted Docker config from the probe's output. Returns undefined if the file could not be read. */
export function parseDockerConfig({ one }: ParsedProbeOutput): DockerConfig | "invalid" | undefined {
  const redacted = one("docker_config");
  if (redacted === undefined) return undefined;
  const auths = authsSchema.safeParse(parseJson(redacted)).data;
  const helpers = helpersSchema.safeParse(parseJson(one("docker_helpers") ?? "")).data;
  return auths && helpers ? { ...auths, ...helpers } : "invalid";
}
