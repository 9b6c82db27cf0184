/** Splits an image name into its registry host and repository. */
import { DOCKER_HUB, canonicalRegistryName } from "../../systems/registry";

interface ImageLocation {
  /** The registry's host, including any port, as RegistryClient expects it. */
  readonly host: string;
  /** The repository path, without the host. */
  readonly repository: string;
}

/**
 * Parses an image name by Docker's rules: "postgres" means docker.io's library/postgres, and a first component with a
 * dot or a port is a registry.
 */
export function parseImageLocation(image: string): ImageLocation {
  const [first, ...rest] = image.split("/");
  const named = rest.length > 0 && (/[.:]/.test(first) || first === "localhost");
  const [host, repository] = named ? [canonicalRegistryName(first), rest.join("/")] : [DOCKER_HUB, image];
  return { host, repository: host === DOCKER_HUB && !repository.includes("/") ? `library/${repository}` : repository };
}
