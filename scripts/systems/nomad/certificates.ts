/** Reads the certificates that the Nomad servers present. */
import { CLUSTER_PORTS } from "../../../contracts/services";
import { readCertificateExpiry } from "../certificate";
import type { Connection } from "../connection";

/** Returns the URL of Nomad's API on each app node. */
export function listAppNodeNomadUrls({ env, urls }: Connection): { readonly node: string; readonly url: string }[] {
  return env.nodes.map(({ name, tailnetAddress: address }) => {
    const [url] = urls("its Nomad", [{ name, address, port: CLUSTER_PORTS.nomadHttp }]);
    return { node: name, url: url.replace("http:", "https:") };
  });
}

/** Returns when the first of the app nodes' certificates expires; undefined if neither node responds. */
export async function readEarliestCertificateExpiry(connection: Connection): Promise<Date | undefined> {
  const results = await Promise.allSettled(
    listAppNodeNomadUrls(connection).map(({ url }) => readCertificateExpiry(url)),
  );
  return results.flatMap((it) => (it.status === "fulfilled" ? [it.value] : [])).sort((a, b) => +a - +b)[0];
}
