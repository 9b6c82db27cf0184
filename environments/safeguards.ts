/** The safeguards that an environment must either have or decline with a reason. */
import type { Environment } from "./schema";
import type { ValidationFinding } from "./schema/finding";
import { valueAtFieldPath } from "./schema/paths";
import { isDisposableEnvironment } from "./sandbox";

export type SafeguardId = keyof NonNullable<Environment["declined"]>;

interface Safeguard {
  readonly name: string;
  /** The risk of lacking it. */
  readonly risk: string;
  /** The field that configures it, and the guide to that field. Omitted if no field does. */
  readonly setting?: { readonly field: string; readonly guide: string };
}

export const SAFEGUARDS: Readonly<Record<SafeguardId, Safeguard>> = {
  offSiteBackup: {
    name: "off-site backup",
    risk: "losing both app nodes loses all data",
    setting: { field: "dataPlane.backup.s3", guide: "docs/guides/backup.md#protect-the-off-site-backup" },
  },
  deadManSwitch: {
    name: "dead man's switch",
    risk: "nothing alerts you when both app nodes are down",
    setting: { field: "alerts.deadManUrl", guide: "docs/guides/alerts.md#set-up" },
  },
  exchangeAllowlist: {
    name: "IP allowlist of the exchange key",
    risk: "nothing checks that the exchange accepts orders from the nodes",
    setting: { field: "egress", guide: "docs/guides/network.md#egress-to-the-exchange" },
  },
  recoveryKit: { name: "recovery kit", risk: "losing this machine or the secret store loses the keys of every backup" },
  nomadRpcTls: {
    name: "TLS on Nomad's RPC",
    risk: "any device that reaches port 4647 can act as a server, bypass the ACLs and read every secret",
  },
};

const SAFEGUARD_IDS = Object.keys(SAFEGUARDS) as SafeguardId[];

export interface MissingSafeguard {
  readonly id: SafeguardId;
  /** The missing safeguard, and its risk. */
  readonly what: string;
  readonly fix: string;
}

/** Describes a missing safeguard. Its fix also says how to decline it. */
export function describeMissingSafeguard(id: SafeguardId, what: string, fix: string): MissingSafeguard {
  return {
    id,
    what: `${what}, so ${SAFEGUARDS[id].risk}`,
    fix: `${fix}. To go without it, give a reason in declined.${id}`,
  };
}

/** @param env an environment, or the content of its file */
function isConfigured(env: object, id: SafeguardId): boolean {
  const { setting } = SAFEGUARDS[id];
  return setting !== undefined && valueAtFieldPath(env, setting.field.split(".")) !== undefined;
}

/**
 * Lists the safeguards that an environment neither configures nor declines.
 * @param env an environment, or the content of its file
 */
export function listUndecidedSafeguards(env: Pick<Environment, "declined">): MissingSafeguard[] {
  return SAFEGUARD_IDS.flatMap((id) => {
    const { name, setting } = SAFEGUARDS[id];
    if (!setting || isConfigured(env, id) || env.declined?.[id] !== undefined) return [];
    return describeMissingSafeguard(
      id,
      `no ${name} is configured`,
      `set ${setting.field} (${setting.guide}), and deploy`,
    );
  });
}

/**
 * Refuses a safeguard that is both configured and declined, because the leftover reason would turn its checks off.
 * A sandbox is exempt: its variants add a bucket or an egress to a base that declines them.
 */
export function validateDeclinedSafeguards(env: Environment): ValidationFinding[] {
  if (isDisposableEnvironment(env)) return [];
  return SAFEGUARD_IDS.filter((id) => env.declined?.[id] !== undefined && isConfigured(env, id)).map((id) => ({
    path: `declined.${id}`,
    message: `declines the ${SAFEGUARDS[id].name}, but ${SAFEGUARDS[id].setting?.field} configures it: remove one of them`,
  }));
}

/** Returns whether the operator has chosen that Nomad's servers accept RPC without TLS, for other clients. */
export function allowsPlaintextRpc({ nomad, declined }: Pick<Environment, "nomad" | "declined">): boolean {
  return Boolean(nomad.adopt?.clients.length) && declined?.nomadRpcTls !== undefined;
}

/** Describes the choice that other clients of an adopted Nomad cluster leave to the operator. */
export function describePlaintextRpcChoice(clients: readonly string[]): MissingSafeguard {
  return {
    id: "nomadRpcTls",
    what:
      `Nomad's other clients (${clients.join(", ")}) have no certificate. With TLS they lose their servers and their ` +
      `allocations. Without it, ${SAFEGUARDS.nomadRpcTls.risk}`,
    fix:
      "drain and stop them, and set nomad.adopt.clients to []. To keep them and go without TLS, list them there and " +
      "give a reason in declined.nomadRpcTls (docs/guides/adopt.md#other-clients-weaken-the-cluster)",
  };
}

/**
 * Returns that choice if it is still open. It is no validation error, because a halt or an old recovery kit must still
 * load such a file. Only a deploy of foundation is refused.
 */
export function findOpenPlaintextRpcChoice(env: Pick<Environment, "nomad" | "declined">): MissingSafeguard | undefined {
  const clients = env.nomad.adopt?.clients ?? [];
  return clients.length === 0 || allowsPlaintextRpc(env) ? undefined : describePlaintextRpcChoice(clients);
}
