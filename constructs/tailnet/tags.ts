/** The names of an environment's tailnet tags, and whether the legacy host has one. */
import type { Environment } from "../../environments/schema";
import type { TailnetEnvironment, TailnetTags } from "./policy-types";

/** Returns the tags by role: those set in `tailnet.tags`, and `tag:<prefix>-<role>` for the rest. */
export function tailnetTags(environment: TailnetEnvironment): TailnetTags {
  return { ...buildDefaultTailnetTags(environment), ...environment.tailnet.tags };
}

/** Returns `tag:<prefix>-<role>` for each role, ignoring `tailnet.tags`. */
export function buildDefaultTailnetTags({ tailnet: { tagPrefix } }: TailnetEnvironment): TailnetTags {
  const tag = (role: string): string => `tag:${tagPrefix}-${role}`;
  return {
    server: tag("server"),
    client: tag("app"),
    app: tag("app"),
    db: tag("db"),
    witness: tag("witness"),
    legacy: tag("legacy"),
    stranger: tag("stranger"),
  };
}

/** Returns whether the legacy processes run on a machine other than the nodes. */
export function isLegacyHostSeparateMachine({ legacy }: Pick<Environment, "legacy">): boolean {
  return legacy.host.node === undefined;
}

/**
 * Returns whether the policy identifies the legacy host by its own tag, rather than by its address or as one of the
 * nodes.
 */
export function isLegacyHostTagged(environment: TailnetEnvironment): boolean {
  return isLegacyHostSeparateMachine(environment) && environment.tailnet.legacyIdentity !== "user";
}
