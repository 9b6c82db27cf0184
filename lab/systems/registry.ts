/** Queries a lab's image registry. */
import { request, type RequestOptions, type TransportOptions } from "../../scripts/systems/http";

/** Whether an unauthenticated, plain-HTTP registry is up. */
export function isRegistryUp(host: string, transport: TransportOptions): Promise<boolean> {
  return respondsWithOk(`http://${host}/v2/`, transport);
}

/**
 * Whether an unauthenticated, plain-HTTP registry has a single-platform image.
 * @param repository including the registry host
 */
export function hasManifest(repository: string, digest: string, transport: TransportOptions): Promise<boolean> {
  const [host, ...path] = repository.split("/");
  const accept = "application/vnd.docker.distribution.manifest.v2+json, application/vnd.oci.image.manifest.v1+json";
  return respondsWithOk(`http://${host}/v2/${path.join("/")}/manifests/${digest}`, {
    ...transport,
    headers: { accept },
  });
}

async function respondsWithOk(url: string, options: RequestOptions): Promise<boolean> {
  return (await request(url, options).catch(() => undefined))?.status === 200;
}
