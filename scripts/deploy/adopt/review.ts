/** Shows how `gvfx deploy` would take over (adopt) an existing Nomad cluster, before it asks for confirmation. */
import { clusterNodes } from "../../../constructs/cluster/node";
import {
  allowsPlaintextRpc,
  describePlaintextRpcChoice,
  type MissingSafeguard,
} from "../../../environments/safeguards";
import { UserError } from "../../command/errors";
import type { Connection } from "../../systems/connection";
import type { SshTarget } from "../../systems/ssh";
import { inspectRpc } from "./plaintext-rpc";
import { formatAdoptionPlan, planAdoption } from "./plan";

/**
 * Returns the adoption plan as text, or undefined if there is nothing to adopt.
 * @throws UserError if the cluster cannot be adopted, or if requiring TLS would cut off a client of an adopted one
 */
export async function describeNomadAdoptionPlan(
  connection: Connection,
  signal?: AbortSignal,
): Promise<string | undefined> {
  const { env } = connection;
  if (!env.nomad.adopt) return undefined;
  const nodes = clusterNodes(env);
  const machine = (name: string): SshTarget => ({
    name,
    ...nodes.find((node) => node.name === name)!.ssh,
    identityFile: connection.identityFile(),
  });
  const plan = await planAdoption(env, machine, { signal });
  if (!plan) {
    const clients = allowsPlaintextRpc(env) ? [] : (await inspectRpc(env, machine, { signal })).clients;
    if (clients.length > 0) refusePlaintextRpcChoice(describePlaintextRpcChoice(clients));
    return undefined;
  }
  if (plan.problems.length === 0) return formatAdoptionPlan(plan).join("\n");
  const problems = plan.problems.map(({ node, detail, fix }) => `${node}: ${detail}.\n  Fix: ${fix}.`);
  throw new UserError(
    ["The existing Nomad cluster cannot be adopted, so nothing was changed.", ...problems].join("\n"),
    {
      problems,
      unchanged: true,
    },
  );
}

/** @throws UserError if there is an open choice */
export function refusePlaintextRpcChoice(choice: MissingSafeguard | undefined): void {
  if (choice)
    throw new UserError(`foundation was not deployed: ${choice.what}.\nFix: ${choice.fix}`, { unchanged: true });
}
