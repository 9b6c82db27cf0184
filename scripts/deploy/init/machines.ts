/**
 * Selects the tailnet devices for the app nodes, the witness (the quorum-only server) and the legacy host, with their
 * SSH addresses.
 */
import { port } from "../../../contracts/units";
import type { FieldPath } from "../../../environments/schema/paths";
import { UserError } from "../../command/errors";
import { parseList } from "../../command/options";
import { findDevice } from "./devices";
import type { SshAddress } from "./host-keys";
import { findOverride, type EnvironmentFieldOverride } from "./overrides";
import type { InitQuestionnaire } from "./questions";
import type { TailscaleStatusDevice, DiscoveredTailnet } from "./tailnet";

interface SelectedMachine {
  readonly device: TailscaleStatusDevice;
  readonly ssh: SshAddress;
}

/**
 * Path of each machine's section in the environment file: the two app nodes, the witness (the quorum-only server) and
 * the legacy host.
 */
const MACHINE_FIELD_PATHS: readonly FieldPath[] = [["nodes", 0], ["nodes", 1], ["witness"], ["legacy", "host"]];

/**
 * Selects the environment's machines from the tailnet's devices.
 * @param localUser the SSH user for the legacy host, if gvfx runs on that host
 * @returns the two app nodes, the witness (the quorum-only server) and the legacy host, in this order
 */
export async function chooseMachines(
  tailnet: DiscoveredTailnet,
  interview: InitQuestionnaire,
  overrides: readonly EnvironmentFieldOverride[],
  localUser: string | undefined,
): Promise<SelectedMachine[]> {
  const parse = (text: string): { device: TailscaleStatusDevice; user?: string; port?: string } => {
    const [, user, name, number] = /^(?:([^@\s]+)@)?([^@:]+)(?::(\d+))?$/.exec(text) ?? [];
    if (!name)
      throw new UserError(
        `"${text}" is not a valid machine.\nFix: write [user@]name[:port], with its tailnet name or address`,
      );
    return { device: findDevice(tailnet, name), user, port: number };
  };
  const chosen = parseList(await interview.ask("nodes")).map(parse);
  if (chosen.length !== 2)
    throw new UserError(`The platform has two app nodes, not ${chosen.length}.\nFix: --nodes FIRST,SECOND`);
  chosen.push(parse(await interview.ask("witness")));
  if (new Set(chosen.map(({ device }) => device)).size < 3)
    throw new UserError(
      "A machine is named twice: the two app nodes and the witness each run a Nomad server.\nFix: name three different machines",
    );
  const legacy = parse(await interview.ask("legacy"));
  if (legacy.device === chosen[2].device)
    throw new UserError(
      "The witness cannot be the legacy host.\nFix: make that machine an app node, or choose another witness",
    );
  chosen.push({ ...legacy, user: legacy.user ?? (legacy.device.self ? localUser : undefined) });
  const sshUser = chosen.every(({ user }) => user) ? "" : await interview.ask("sshUser");
  return chosen.map(({ device, ...given }, i) => {
    const set = (field: string): string | undefined =>
      findOverride(overrides, [...MACHINE_FIELD_PATHS[i], "ssh", field]);
    const number = Number(set("port") ?? given.port ?? 22);
    if (!(Number.isInteger(number) && number >= 1 && number <= 65_535))
      throw new UserError(`The SSH port of ${device.name} is not valid.\nFix: give a number from 1 to 65535`);
    const [user, host] = [set("user") ?? given.user ?? sshUser, set("host") ?? device.address];
    return { device, ssh: { name: device.name, user, host, port: port(number) } };
  });
}
