/** Explains why the worker lease could not be queried, and how to fix it. */
import { UnexpectedResponse } from "../systems/http";
import { checkService } from "../systems/service-check";
import type { WorkerLeaseClients } from "./lease-access";
import { KeysHiddenByAcl } from "../systems/consul/cluster";
import { consulCurlHint } from "../systems/consul/client";

const REQUIRED_TOKEN = "the cutover operator's token, which can read both keys and write the owner";

/**
 * Returns the message for a failed lease query, with a fix if the cause is recognized.
 * @param open returns the connection settings that were used, or throws if they are unavailable
 */
export async function explainLeaseQueryError(
  error: unknown,
  open: () => Pick<WorkerLeaseClients, "address" | "caVariable" | "caGiven">,
): Promise<string> {
  const formatFailure = (what: string, fix: string): string =>
    `the worker lease could not be queried: ${what}\n  Fix: ${fix}`;
  if (error instanceof KeysHiddenByAcl)
    return formatFailure(error.message, `set CONSUL_HTTP_TOKEN to ${REQUIRED_TOKEN}`);
  if (error instanceof UnexpectedResponse && error.status === 403)
    return formatFailure(
      `${error.message}: the token is unknown to Consul, or lacks permission`,
      `set CONSUL_HTTP_TOKEN to ${REQUIRED_TOKEN}`,
    );
  if (error instanceof UnexpectedResponse && error.status >= 500)
    return formatFailure(
      `${error.message}: Consul has no leader, or the queried server cannot reach it`,
      "wait a few seconds for an election and retry. If it persists, run on a Consul server: consul operator raft list-peers",
    );
  let access: ReturnType<typeof open>;
  try {
    access = open();
  } catch {
    return (error as Error).message;
  }
  const { address, caVariable, caGiven } = access;
  const outcome = await checkService(
    { name: "Consul", address, caVariable, caGiven, checkCommand: consulCurlHint(address) },
    () => Promise.reject(error as Error),
  ).catch(() => undefined);
  return outcome && outcome.verdict !== "pass" ? formatFailure(outcome.detail, outcome.fix) : (error as Error).message;
}
