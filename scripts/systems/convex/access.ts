/** How the operator's machine reaches either side's Convex: its address, and its admin key on request. */
import { ProblemError } from "../../../contracts/problem";
import { JOBS } from "../../../contracts/services";
import { withoutCredentials } from "../credentials";
import type { Connection } from "../connection";
import { commandHints } from "../connect";
import { LOGIN_ENVIRONMENT, inCheckout, loginCommand } from "../legacy/shell";
import { LEGACY } from "../machines";
import { runScript } from "../ssh";
import type { Side } from "../sides";
import { instanceOfAdminKey } from "./admin-key";
import { adminKeyStore } from "./admin-key-store";

/** Variable with the legacy side's key, for a host where no command prints it. */
export const LEGACY_KEY_VARIABLE = "LEGACY_CONVEX_ADMIN_KEY";

export interface ConvexAccess {
  readonly side: Side;
  /** Base address as this machine reaches it, without a slash at its end. */
  readonly address: string;
  /**
   * The admin key, cached after the first read. It can read and replace all data; never print it.
   * @throws Error that says which variable, secret or command is missing
   */
  adminKey(): Promise<string>;
  /** Name of the instance: the environment's for nomad, the one that the key names for legacy. */
  instanceName(): Promise<string>;
  /** Where its log is read. @default "its log" */
  readonly log?: string;
}

/** @throws Error when the lab is not up, or does not publish Convex's port */
export function convexAccess(connection: Connection, side: Side): ConvexAccess {
  const cached = memoize(
    side === "legacy" ? () => readLegacyKey(connection) : async () => (await adminKeyStore(connection).read()).key,
  );
  return {
    side,
    address: convexAddress(connection, side),
    adminKey: cached,
    log: side === "nomad" ? `its log (${commandHints(connection.env).log(JOBS.convex)})` : "its log on the legacy host",
    instanceName: async () =>
      side === "nomad" ? connection.env.dataPlane.convexInstance : instanceOfAdminKey(await cached())!,
  };
}

/** Where a side's Convex is reached from the operator's machine. @throws Error when a lab does not publish it */
export function convexAddress({ env, urls }: Connection, side: Side): string {
  const { dataPlane, legacy, nodes, ports } = env;
  const node = nodes.find(({ name }) => name === dataPlane.node)!;
  const url = new URL(legacy.convexUrl);
  const service =
    side === "legacy"
      ? {
          name: LEGACY,
          address: legacy.host.tailnetAddress,
          port: Number(url.port || 80),
          url: legacy.convexUrl.replace(/\/+$/, ""),
        }
      : { name: node.name, address: node.tailnetAddress, port: ports.convex };
  return urls("its Convex", [service])[0];
}

/** Caches the first success; a failure is retried on the next call. */
function memoize(load: () => Promise<string>): () => Promise<string> {
  let cached: Promise<string> | undefined;
  return () => {
    cached ??= load().catch((error: unknown) => {
      cached = undefined;
      throw error;
    });
    return cached;
  };
}

async function readLegacyKey({ env, variables, machine }: Connection): Promise<string> {
  const given = variables[LEGACY_KEY_VARIABLE]?.trim();
  if (given) {
    if (instanceOfAdminKey(given) === undefined)
      throw new ProblemError(
        "no-admin-key",
        { variable: LEGACY_KEY_VARIABLE },
        `${LEGACY_KEY_VARIABLE} is not in the format of an admin key, <instance>|01…; get it from the legacy host, where the image's ./generate_admin_key.sh prints it`,
      );
    return given;
  }
  const { checkout, commands } = env.legacy;
  const { convexAdminKey } = commands;
  if (!convexAdminKey)
    throw new Error(
      `${LEGACY_KEY_VARIABLE} is not set, and the environment names no command that prints the key (legacy.commands.convexAdminKey), ` +
        `so legacy's Convex cannot be read; export the variable, or add the command, ` +
        `for example: docker compose exec -T backend ./generate_admin_key.sh`,
    );
  const lines = await runScript(machine(LEGACY), asLoginUser(checkout, convexAdminKey), {
    variables: withoutCredentials(variables),
  });
  // The real script prints a heading before the key.
  const key = lines.map((line) => line.trim()).findLast((line) => instanceOfAdminKey(line) !== undefined);
  if (!key)
    throw new Error(
      `"${convexAdminKey}" on the legacy host printed no admin key (<instance>|01…) in ${lines.length} lines; ` +
        `run it there by hand in ${checkout}, or export ${LEGACY_KEY_VARIABLE}`,
    );
  return key;
}

/** Runs a command of the checkout as the login user, with the PATH of that user's login shell. */
export const asLoginUser = (checkout: string, command: string): string =>
  inCheckout(checkout, `${LOGIN_ENVIRONMENT}\n${loginCommand(command)}`);
