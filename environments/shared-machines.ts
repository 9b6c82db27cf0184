/** Finds the machines that two environments both name, and decides which of them owns those. */
import { existsSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import * as z from "zod";
import { DEFAULT_ENVIRONMENT } from "./output";
import type { EnvironmentFile } from "./schema";
import type { ValidationFinding } from "./schema/finding";
import { withDefaults } from "./with-defaults";

/** An environment's machines, and the evidence that it owns them. */
export interface MachineClaim {
  readonly name: string;
  /** The environment's file, as shown in messages. */
  readonly file: string;
  readonly machines: readonly Machine[];
  /** The coordination server of its tailnet, if it is not Tailscale's. Two tailnets can assign the same address. */
  readonly controlServer: string | undefined;
  /** Whether its foundation stack has been deployed. */
  readonly deployed: boolean;
}

interface Machine {
  readonly name: string;
  /** The machine's field in the environment, such as `nodes[0]`. */
  readonly path: string;
  /** Its addresses and host names in lower case, each with the field that it comes from. */
  readonly addresses: readonly (readonly [field: string, address: string])[];
}

const machineSchema = z.object({
  name: z.string(),
  tailnetAddress: z.string().optional(),
  tailnetName: z.string().optional(),
  ssh: z.object({ host: z.string().optional(), port: z.coerce.number().default(22) }).prefault({}),
});
/** Only the fields that a claim needs, so that an environment with an error elsewhere keeps its machines. */
const claimSchema = z.object({
  name: z.string(),
  lab: z.undefined().optional(),
  nodes: z.array(machineSchema),
  witness: machineSchema,
  tailnet: z.object({ controlServer: z.string().optional() }).optional(),
  nomad: z.object({ caFile: z.string() }),
  backend: z.object({ folder: z.string().optional() }),
});

/**
 * Returns the claim of an environment or of a file's content; undefined for a lab, and if its machines cannot be read.
 * @param folder the folder to which the environment's paths are relative
 */
export function parseMachineClaim(file: string, content: unknown, folder: string): MachineClaim | undefined {
  const { data } = claimSchema.safeParse(withDefaults(content as EnvironmentFile), { jitless: true });
  if (!data) return undefined;
  const { name, nodes, witness, tailnet, nomad, backend } = data;
  return {
    name,
    file,
    machines: [...nodes.map((node, index) => toMachine(`nodes[${index}]`, node)), toMachine("witness", witness)],
    controlServer: tailnet?.controlServer,
    deployed:
      existsSync(resolve(folder, nomad.caFile)) ||
      (backend.folder !== undefined && hasRolledOut(resolve(folder, backend.folder, "foundation.tfstate"))),
  };
}

/** Returns whether a state has the resource that follows the rollout. A refused deploy leaves a state too, without it. */
function hasRolledOut(state: string): boolean {
  try {
    return /"name":\s*"acl_bootstrap_/.test(readFileSync(state, "utf8"));
  } catch {
    return false;
  }
}

function toMachine(path: string, { name, tailnetAddress, tailnetName, ssh }: z.infer<typeof machineSchema>): Machine {
  const hosts = Object.entries({ tailnetAddress, tailnetName, "ssh.host": ssh.host }).flatMap(([field, host]) =>
    host ? [[field, host.toLowerCase().replace(/\.$/, "")] as const] : [],
  );
  // One SSH host can forward each of its ports to another machine, so it counts only with its port.
  const addresses = hosts.flatMap(([field, host]) =>
    [...(field === "ssh.host" ? [] : [host]), `${host}:${ssh.port}`].map((address) => [field, address] as const),
  );
  return { name, path, addresses };
}

/** Ranks a claim: a deployed environment precedes one that is not, and otherwise production precedes the others. */
const rank = ({ deployed, name }: MachineClaim): number => (deployed ? 2 : 0) + (name === DEFAULT_ENVIRONMENT ? 1 : 0);

/** Returns whether no other environment can precede this one. */
export const hasFirstClaim = ({ deployed, name }: MachineClaim): boolean => deployed && name === DEFAULT_ENVIRONMENT;

/**
 * Returns a finding for each machine of `own` that another environment owns.
 * @param ties whether to include machines to which another environment has an equal claim
 */
export function findSharedMachines(
  own: MachineClaim,
  others: readonly MachineClaim[],
  ties: boolean,
): ValidationFinding[] {
  const rivals = others
    .filter((other) => rank(other) > rank(own) || (ties && rank(other) === rank(own)))
    .sort((a, b) => rank(b) - rank(a));
  return own.machines.flatMap(({ path, addresses }) =>
    rivals
      .flatMap((other) =>
        addresses.flatMap(([field, address]) => {
          const theirs = other.machines.find((machine) => machine.addresses.some(([, known]) => known === address));
          if (!theirs || (field === "tailnetAddress" && own.controlServer !== other.controlServer)) return [];
          const whose =
            rank(other) > rank(own) ? `which belongs to "${other.name}"` : `which "${other.name}" names too`;
          const message =
            `${address} is the machine ${theirs.name}, ${whose} (${other.file}): ` +
            `a deploy would replace that cluster's CA and keys; give "${own.name}" its own machines`;
          return [{ path: `${path}.${field}`, message }];
        }),
      )
      .slice(0, 1),
  );
}
