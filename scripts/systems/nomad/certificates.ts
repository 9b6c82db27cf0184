/** Reads the certificates that the Nomad servers present. */
import { ProblemError } from "../../../contracts/problem";
import { CLUSTER_PORTS } from "../../../contracts/services";
import { readCaFile } from "../../../environments/files";
import type { Environment } from "../../../environments/schema";
import { gvfxInvocation } from "../../command/invocation";
import { readServerCertificate } from "../certificate";
import type { Connection } from "../connection";
import { readLocalStackOutput } from "../operator/local-state";

/** Returns the URL of Nomad's API on each app node. */
export function listAppNodeNomadUrls({ env, urls }: Connection): { readonly node: string; readonly url: string }[] {
  return env.nodes.map(({ name, tailnetAddress: address }) => {
    const [url] = urls("its Nomad", [{ name, address, port: CLUSTER_PORTS.nomadHttp }]);
    return { node: name, url: url.replace("http:", "https:") };
  });
}

/** Returns the error for a node whose certificate was not signed by the environment's CA. */
export function foreignCaError({ name }: Environment, node: string): ProblemError {
  return new ProblemError(
    "foreign-ca",
    { node },
    `Nomad's certificate on ${node} is from another CA than that of "${name}", so a renewal does not help: ` +
      `the node belongs to another cluster, or this checkout's CA is stale.\n` +
      `Fix: ${gvfxInvocation(name)} doctor names the node's owner. After a CA rotation, pull the new CA file`,
  );
}

/**
 * Returns when the first of the app nodes' certificates expires; undefined if neither node responds.
 * @throws ProblemError if an expired certificate is from another CA, because the recovery from expiry skips the plan
 */
export async function readEarliestCertificateExpiry(connection: Connection): Promise<Date | undefined> {
  const { env } = connection;
  const ca = readLocalStackOutput(env, "foundation", "nomad-ca") ?? readCaFile(env);
  const results = await Promise.allSettled(
    listAppNodeNomadUrls(connection).map(async ({ node, url }) => ({
      node,
      ...(await readServerCertificate(url, ca)),
    })),
  );
  const certificates = results.flatMap((it) => (it.status === "fulfilled" ? [it.value] : []));
  const other = certificates.find(({ foreign, expiry }) => foreign && +expiry <= Date.now());
  if (other) throw foreignCaError(env, other.node);
  return certificates.map(({ expiry }) => expiry).sort((a, b) => +a - +b)[0];
}
