/** Which allocations Consul's checks call unhealthy. */
import { z } from "zod";
import { Duration } from "../../../contracts/units";
import { json, request, UnexpectedResponse } from "../../systems/http";

const checksSchema = z.array(z.object({ ServiceID: z.string(), Status: z.string() }));
/** The service id by which Nomad registers an allocation's service. */
const ALLOCATION = /^_nomad-task-([0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12})-/;
const ANSWER_TIMEOUT = Duration.seconds(6);

/** What Consul is asked with. */
export interface ConsulLogin {
  readonly token: string | undefined;
  /** @default the system's authorities */
  readonly caPem?: string | undefined;
}

/** @param address of the server to ask */
export async function failingAllocations(address: string, { token, caPem }: ConsulLogin): Promise<ReadonlySet<string>> {
  const states = await Promise.all(
    ["critical", "warning"].map(async (state) => {
      const what = "Consul's health checks";
      const answer = await request(`${address}/v1/health/state/${state}`, {
        ca: caPem,
        headers: token ? { "x-consul-token": token } : {},
        answerTimeout: ANSWER_TIMEOUT,
      });
      if (answer.status !== 200) throw new UnexpectedResponse(answer.status, what);
      return checksSchema.parse(json(answer, what));
    }),
  );
  return allocationsOf(states.flat());
}

export function allocationsOf(checks: readonly { readonly ServiceID: string }[]): ReadonlySet<string> {
  return new Set(checks.flatMap(({ ServiceID }) => ALLOCATION.exec(ServiceID)?.[1] ?? []));
}
