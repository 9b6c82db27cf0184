/** Opens a registry with the operator's credentials for it. */
import type { Environment } from "../../environments/schema";
import type { ProcessEnvVariables } from "../command/io";
import type { OperatorCredentials } from "./credentials";
import { readDockerLogin } from "./docker-config";
import type { TransportOptions } from "./http";
import { RegistryClient, canonicalRegistryName } from "./registry";

/**
 * Creates a registry client. For the registry in the environment file, credentials in REGISTRY_* environment variables
 * override those from `docker login`. Other registries never receive them.
 */
export function openRegistry(
  env: Pick<Environment, "images">,
  credentials: Pick<OperatorCredentials, "registry" | "registryCa">,
  variables: ProcessEnvVariables,
  host: string,
  transport: TransportOptions = {},
): RegistryClient {
  const { registry, registryCa: ca } =
    canonicalRegistryName(host) === canonicalRegistryName(env.images.registry.host) ? credentials : {};
  return new RegistryClient(host, { ca, ...transport }, registry ?? (() => readDockerLogin(host, variables)));
}
