/** Where groups may run. */
import { APP_NODE_META } from "../../contracts/identity";
import { NODE_CLASS } from "../../contracts/services";
import type { Environment } from "../../environments/schema";
import type { Constraint } from "./spec";

/**
 * Never on the witness. Its server-only agent runs no jobs anyway; this also
 * holds when an operator enables its client.
 */
export function notOnWitness(): Constraint {
  return { attribute: "${node.class}", operator: "!=", value: NODE_CLASS.witness };
}

/** On the two app nodes. An adopted cluster has other clients, and node classes of its own. */
export function onAppNodes({ nomad }: Pick<Environment, "nomad">): Constraint[] {
  const marked: Constraint = { attribute: `\${meta.${APP_NODE_META.key}}`, operator: "=", value: APP_NODE_META.value };
  return nomad.adopt ? [notOnWitness(), marked] : [notOnWitness()];
}

/** On one named node only: for what keeps data there. */
export function onNode(name: string): Constraint {
  return { attribute: "${node.unique.name}", operator: "=", value: name };
}

/** On any node but one: for what must survive that node. */
export function notOnNode(name: string): Constraint {
  return { attribute: "${node.unique.name}", operator: "!=", value: name };
}

/** Tailnet address of the node a task runs on; each node's agent declares it as meta. */
export const NODE_TAILNET_ADDRESS = "${meta.tailnet_address}";
