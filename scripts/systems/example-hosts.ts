/** Blocks HTTP and SSH connections to the example's placeholder hosts that remain in the environment file. */
import { ProblemError } from "../../contracts/problem";
import { findPlaceholderHosts, extractHosts } from "../../environments/placeholders";

/**
 * The example configuration's placeholder hosts, to which connections are refused. Kept as module state, because a
 * process uses one environment, and the HTTP and SSH clients have no access to that environment.
 */
let blocked: { readonly file: string; readonly hosts: ReadonlyMap<string, string> } | undefined;

/**
 * Blocks connections to the example hosts that remain in the environment.
 * @param file the environment file, for the error message
 */
export function blockExampleHosts(environment: object, file: string): void {
  blocked = { file, hosts: findPlaceholderHosts(environment) };
}

/**
 * Refuses to connect to a blocked example host.
 * @param address a host, with or without scheme, user and port
 * @throws ProblemError when the host is blocked
 */
export function refuseExampleHost(address: string): void {
  for (const host of extractHosts(address)) {
    const path = blocked?.hosts.get(host);
    if (blocked && path)
      throw new ProblemError(
        "worked-example",
        { file: blocked.file, paths: [path] },
        `${host} is a placeholder address from the example configuration, so it was not contacted: it may be someone else's machine.\n` +
          `Fix: set ${path} and the related values in ${blocked.file}; npm start lists the remaining placeholders`,
      );
  }
}
