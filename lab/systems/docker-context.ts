/** Resolves the Docker CLI's current context, which Terraform's Docker provider does not read. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { z } from "zod";
import type { ProcessEnvVariables } from "../../scripts/command/io";
import { parseJson } from "../../scripts/command/json";

const contextsSchema = z.tuple([
  z.object({
    Endpoints: z.object({ docker: z.object({ Host: z.string() }) }),
    TLSMaterial: z.object({ docker: z.array(z.string()).optional() }).nullish(),
    Storage: z.object({ TLSPath: z.string() }),
    Name: z.string(),
  }),
]);

/**
 * Returns the variables that point any Docker client at the engine that the `docker` CLI uses. Returns none if the CLI
 * is missing or has no contexts.
 */
export function readDockerContextVariables(variables: ProcessEnvVariables = process.env): ProcessEnvVariables {
  const { stdout } = spawnSync("docker", ["context", "inspect"], { env: variables, encoding: "utf8" });
  const [context] = contextsSchema.safeParse(parseJson(stdout ?? "")).data ?? [];
  if (!context) return {};
  return {
    DOCKER_HOST: context.Endpoints.docker.Host,
    // Unset DOCKER_CONTEXT: Terraform's Docker provider finds contexts only in ~/.docker, and fails for "default".
    DOCKER_CONTEXT: undefined,
    // For the default Docker context, keep the inherited DOCKER_CERT_PATH and DOCKER_TLS_VERIFY.
    ...(context.Name !== "default" && {
      DOCKER_CERT_PATH: context.TLSMaterial?.docker && join(context.Storage.TLSPath, "docker"),
      DOCKER_TLS_VERIFY: context.TLSMaterial?.docker && "1",
    }),
  };
}
