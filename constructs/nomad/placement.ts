/** Placement constraints for task groups. */
import { APP_NODE_META } from "../../contracts/identity";
import { NODE_CLASS } from "../../contracts/services";
import type { Environment } from "../../environments/schema";
import type { Constraint } from "./spec";

/**
 * Returns a constraint that excludes the witness, the node that exists only for the Nomad servers' quorum. It runs no
 * Nomad client, so this matters only if an operator enables one.
 */
export function notOnWitness(): Constraint {
  return { attribute: "${node.class}", operator: "!=", value: NODE_CLASS.witness };
}

/**
 * Returns the constraints that limit a group to the two app nodes. An adopted cluster has other Nomad clients and its
 * own node classes, so the constraints then also require the app nodes' meta key (APP_NODE_META).
 */
export function onAppNodes({ nomad }: Pick<Environment, "nomad">): Constraint[] {
  const marked: Constraint = { attribute: `\${meta.${APP_NODE_META.key}}`, operator: "=", value: APP_NODE_META.value };
  return nomad.adopt ? [notOnWitness(), marked] : [notOnWitness()];
}

/** Returns a constraint that pins a group to the named node, for jobs that store data there. */
export function onNode(name: string): Constraint {
  return { attribute: "${node.unique.name}", operator: "=", value: name };
}

/** Returns a constraint that excludes the named node, for jobs that must survive its loss. */
export function notOnNode(name: string): Constraint {
  return { attribute: "${node.unique.name}", operator: "!=", value: name };
}

/** Nomad expression for the tailnet address of a task's node. Each node's agent declares it in its meta. */
export const NODE_TAILNET_ADDRESS = "${meta.tailnet_address}";
