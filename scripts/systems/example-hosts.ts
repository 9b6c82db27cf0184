/** Hosts of the worked example that the environment still names. The HTTP and SSH transports refuse them. */
import { ProblemError } from "../../contracts/problem";
import { exampleHosts, hostsIn } from "../../environments/documentation";

/** A process works on one environment, and the transports are not given it. */
let blocked: { readonly file: string; readonly hosts: ReadonlyMap<string, string> } | undefined;

/** @param file that the environment is written in */
export function blockExampleHosts(environment: object, file: string): void {
  blocked = { file, hosts: exampleHosts(environment) };
}

/**
 * @param address a host, with or without scheme, user and port
 * @throws ProblemError when the host is the example's
 */
export function refuseExampleHost(address: string): void {
  for (const host of hostsIn(address)) {
    const path = blocked?.hosts.get(host);
    if (blocked && path)
      throw new ProblemError(
        "worked-example",
        { file: blocked.file, paths: [path] },
        `${host} is an address of the worked example, so it was not contacted: it may be someone else's machine.\n` +
          `Fix: set ${path} and the related values in ${blocked.file}; npm start lists what is left`,
      );
  }
}
