/** Why the lease could not be looked at: what, why it matters, how to mend it. */
import { UnexpectedResponse } from "../systems/http";
import { checkService } from "../systems/service-check";
import type { LeaseAccess } from "./lease-access";
import { KeysHidden } from "../systems/consul/cluster";
import { consulCurlHint } from "../systems/consul/client";

const NEEDED = "the cutover operator's token: it reads both keys and writes the owner";

/** @param open the way that was taken; it throws where there is none */
export async function unasked(
  error: unknown,
  open: () => Pick<LeaseAccess, "address" | "caVariable" | "caGiven">,
): Promise<string> {
  const said = (what: string, mend: string): string => `who runs the worker could not be asked: ${what}\n  ${mend}`;
  if (error instanceof KeysHidden) return said(error.message, `CONSUL_HTTP_TOKEN: ${NEEDED}`);
  if (error instanceof UnexpectedResponse && error.status === 403)
    return said(`${error.message}: Consul does not know the token, or refuses it this`, `CONSUL_HTTP_TOKEN: ${NEEDED}`);
  if (error instanceof UnexpectedResponse && error.status >= 500)
    return said(
      `${error.message}: its servers have no leader, or it cannot be reached from the one that was asked`,
      "Wait for an election (seconds) and repeat; then on a Consul server: consul operator raft list-peers",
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
  return outcome && outcome.verdict !== "pass" ? said(outcome.detail, outcome.mend) : (error as Error).message;
}
