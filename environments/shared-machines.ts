/** Finds the machines, shared systems and tags that two environments both name, and decides which of them owns those. */
import { existsSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import * as z from "zod";
import { DEFAULT_ENVIRONMENT } from "./output";
import type { EnvironmentFile } from "./schema";
import type { ValidationFinding } from "./schema/finding";
import { withDefaults } from "./with-defaults";
import { isDisposableEnvironment } from "./sandbox";

/** An environment's machines, and the evidence that it owns them. */
export interface MachineClaim {
  readonly name: string;
  /** The environment's file, as shown in messages. */
  readonly file: string;
  readonly machines: readonly Machine[];
  /** The coordination server of its tailnet, if it is not Tailscale's. Two tailnets can assign the same address. */
  readonly controlServer: string | undefined;
  /** The name of its tailnet, unless it leaves that to the credentials. */
  readonly tailnetName: string | undefined;
  readonly holdings: readonly Holding[];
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

/** Something besides its machines through which an environment would change another that names it too. */
interface Holding {
  readonly path: string;
  /** The field's subject, as shown in messages. */
  readonly names: readonly string[];
  readonly harm: string;
  /** Whether only a deploy does that harm. */
  readonly byDeploy: boolean;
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
  nodes: z.array(machineSchema),
  witness: machineSchema,
  tailnet: z.object({ controlServer: z.string().optional() }).optional(),
  nomad: z.object({ caFile: z.string() }),
  backend: z.object({ folder: z.string().optional() }),
});

const holdingsSchema = z.object({
  nomad: z.object({ namespace: z.string() }),
  consul: z.object({ address: z.string(), servers: z.array(z.string()), domain: z.string() }),
  vault: z
    .object({
      address: z.string(),
      servers: z.array(z.string()).default([]),
      namespace: z.string().optional(),
      kvMount: z.string(),
    })
    .optional()
    .catch(undefined),
  legacy: z
    .object({ retired: z.boolean(), host: z.object({ tailnetAddress: z.string() }), convexUrl: z.string() })
    .optional()
    .catch(undefined),
  dataMove: z.object({ convexUrl: z.string() }).optional().catch(undefined),
  tailnet: z.object({
    name: z.string().optional(),
    tagPrefix: z.string().optional(),
    tags: z.record(z.string(), z.string()).optional(),
  }),
});

/**
 * Returns the claim of an environment or of a file's content; undefined for a sandbox, and if its machines cannot be read.
 * @param folder the folder to which the environment's paths are relative
 */
export function parseMachineClaim(file: string, content: unknown, folder: string): MachineClaim | undefined {
  const complete = withDefaults(content as EnvironmentFile);
  const { data } = claimSchema.safeParse(complete, { jitless: true });
  if (!data || isDisposableEnvironment(complete)) return undefined;
  const held = holdingsSchema.safeParse(complete, { jitless: true }).data;
  const { name, nodes, witness, tailnet, nomad, backend } = data;
  return {
    name,
    file,
    machines: [...nodes.map((node, index) => toMachine(`nodes[${index}]`, node)), toMachine("witness", witness)],
    controlServer: tailnet?.controlServer,
    tailnetName: held?.tailnet.name === "-" ? undefined : held?.tailnet.name,
    holdings: held ? listHoldings(held) : [],
    deployed:
      existsSync(resolve(folder, nomad.caFile)) ||
      (backend.folder !== undefined && hasRolledOut(resolve(folder, backend.folder, "foundation.tfstate"))),
  };
}

const normalizeAddress = (address: string): string => address.toLowerCase().replace(/[./]+$/, "");

function listHoldings({ nomad, consul, vault, legacy, dataMove, tailnet }: z.infer<typeof holdingsSchema>): Holding[] {
  const { tagPrefix, tags = {} } = tailnet;
  const consulAddresses = [...consul.servers, consul.address].map(normalizeAddress);
  const mount = [vault?.namespace, vault?.kvMount].filter(Boolean).join("/");
  const migrating = legacy?.retired === false;
  return [
    {
      path: "nomad.namespace",
      names: consulAddresses.map((at) => `the folder ${nomad.namespace}/ in Consul at ${at}`),
      harm: "both would have one worker lease, one trading halt and the same switches; use another Consul datacenter",
      byDeploy: false,
    },
    {
      path: "consul.servers",
      names: consulAddresses.map((at) => `the Consul datacenter at ${at}`),
      harm: "service names such as gvfx-postgres would resolve to both; use another Consul datacenter",
      byDeploy: true,
    },
    {
      path: "consul.domain",
      names: [`the DNS domain ${normalizeAddress(consul.domain)}`],
      harm: "the tailnet resolves a domain through one environment's nodes only; give this Consul another domain",
      byDeploy: true,
    },
    {
      path: "vault.kvMount",
      names: (vault ? [...vault.servers, vault.address] : []).map(
        (at) => `the mount ${mount} of Vault at ${normalizeAddress(at)}`,
      ),
      harm: "both would read and replace one set of secrets, with the exchange's keys; choose another mount",
      byDeploy: false,
    },
    {
      path: "legacy.host",
      names: migrating ? [`the legacy host ${legacy.host.tailnetAddress}`] : [],
      harm:
        "this gateway would forward orders to it, and a data move or cutover would stop its processes; " +
        "name another machine, such as one of this environment's nodes",
      byDeploy: false,
    },
    {
      path: "legacy.convexUrl",
      names: migrating ? [`the Convex at ${normalizeAddress(legacy.convexUrl)}`] : [],
      harm: "the data commands would act on that environment's data; name the Convex of this one's legacy host",
      byDeploy: false,
    },
    {
      path: "dataMove.convexUrl",
      names: migrating && dataMove ? [`the Convex at ${normalizeAddress(dataMove.convexUrl)}`] : [],
      harm:
        "after a data move, legacy would write to that environment's data; " +
        "change this URL, or consul.domain, from which its default derives",
      byDeploy: false,
    },
    {
      path: "tailnet.tagPrefix",
      names: tagPrefix ? ["server", "app", "db"].map((role) => `tag:${tagPrefix}-${role}`) : [],
      harm: "a deploy would replace that environment's rules in the tailnet's policy; choose another prefix",
      byDeploy: true,
    },
    {
      path: "tailnet.tags",
      names: Object.values(tags),
      harm: "a deploy would give each environment's machines and users access to the other's; choose other tags",
      byDeploy: true,
    },
  ];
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

const describeOwner = (own: MachineClaim, other: MachineClaim): string =>
  `${rank(other) > rank(own) ? `belongs to "${other.name}"` : `"${other.name}" names too`} (${other.file})`;

/**
 * Returns a finding for each machine of `own` that another environment owns. If there is none, it returns those for the
 * holdings, such as Consul keys and tailnet tags.
 * @param forDeploy whether to include equal claims, and what only a deploy would change
 */
export function findSharedMachines(
  own: MachineClaim,
  others: readonly MachineClaim[],
  forDeploy: boolean,
): ValidationFinding[] {
  const rivals = others
    .filter((other) => rank(other) > rank(own) || (forDeploy && rank(other) === rank(own)))
    .sort((a, b) => rank(b) - rank(a));
  const machines = findRivalsMachines(own, rivals);
  return machines.length > 0 ? machines : findRivalsHoldings(own, rivals, forDeploy);
}

function findRivalsHoldings(
  own: MachineClaim,
  rivals: readonly MachineClaim[],
  forDeploy: boolean,
): ValidationFinding[] {
  const onSameTailnet = rivals.filter(
    ({ controlServer, tailnetName }) =>
      controlServer === own.controlServer && (!tailnetName || !own.tailnetName || tailnetName === own.tailnetName),
  );
  return own.holdings
    .filter(({ byDeploy }) => forDeploy || !byDeploy)
    .flatMap(({ path, names, harm }) =>
      onSameTailnet
        .flatMap((other) => {
          const shared = names.find((name) => other.holdings.some((theirs) => theirs.names.includes(name)));
          return shared ? [{ path, message: `selects ${shared}, which ${describeOwner(own, other)}: ${harm}` }] : [];
        })
        .slice(0, 1),
    );
}

function findRivalsMachines(own: MachineClaim, rivals: readonly MachineClaim[]): ValidationFinding[] {
  return own.machines.flatMap(({ path, addresses }) =>
    rivals
      .flatMap((other) =>
        addresses.flatMap(([field, address]) => {
          const theirs = other.machines.find((machine) => machine.addresses.some(([, known]) => known === address));
          if (!theirs || (field === "tailnetAddress" && own.controlServer !== other.controlServer)) return [];
          const message =
            `${address} is the machine ${theirs.name}, which ${describeOwner(own, other)}: ` +
            `a deploy would replace that cluster's CA and keys; give "${own.name}" its own machines`;
          return [{ path: `${path}.${field}`, message }];
        }),
      )
      .slice(0, 1),
  );
}
