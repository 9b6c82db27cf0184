/** Looks up tailnet devices by name or address, and formats device lists. */
import { UserError } from "../../command/errors";
import type { TailscaleStatusDevice, DiscoveredTailnet } from "./tailnet";

/** Maximum number of rows in a device list: about one terminal screen. */
const MAX_LISTED = 20;

const isUsable = ({ expired, shared }: TailscaleStatusDevice): boolean => !expired && !shared;

/**
 * Returns the tailnet devices that match a name or address. Unless the device with that tailnet name is online and
 * usable, host names match too, because a reinstalled machine keeps its host name but rejoins the tailnet as "name-1".
 * @param word a tailnet name, host name or address
 */
export function findDevicesByNameOrAddress({ devices }: DiscoveredTailnet, word: string): TailscaleStatusDevice[] {
  const wanted = word.toLowerCase().replace(/\.$/, "");
  const unique = devices.filter(({ tailnetName, address }) => [tailnetName, address].includes(wanted));
  if (unique.length > 0) return unique;
  const named = devices.filter(({ name }) => name === wanted);
  if (named.length === 1 && named[0].online && isUsable(named[0])) return named;
  return devices.filter((device) => named.includes(device) || device.hostName.toLowerCase() === wanted);
}

/** Finds a tailnet device by name or address. @throws UserError unless exactly one matches, and it is usable */
export function findDevice(tailnet: DiscoveredTailnet, word: string): TailscaleStatusDevice {
  const found = findDevicesByNameOrAddress(tailnet, word);
  if (found.length === 0)
    throw new UserError(
      `No device in the tailnet is called "${word}".\nFix: use a name or an address from this list\n${formatDevices(tailnet.devices, word)}`,
    );
  if (found.length > 1)
    throw new UserError(
      `More than one device in the tailnet is called "${word}".\nFix: use the address of the one that you mean\n${formatDevices(found)}`,
    );
  const [device] = found;
  if (device.shared)
    throw new UserError(
      `${device.tailnetName} is shared from another tailnet, so your tailnet's policy cannot tag it.\nFix: choose a machine of your own tailnet`,
    );
  if (device.expired)
    throw new UserError(
      `The key of ${device.name} (${device.address}) has expired, so it cannot be reached.\nFix: run tailscale up on it, or choose another machine`,
    );
  return device;
}

/**
 * Formats devices as a table.
 * @param wanted a name that was not found. If the list is truncated, the most similar names are kept.
 */
export function formatDevices(devices: readonly TailscaleStatusDevice[], wanted: string = ""): string {
  const pairs = [...wanted.toLowerCase().matchAll(/(?=(..))/g)].map(([, pair]) => pair);
  const rank = (device: TailscaleStatusDevice): number =>
    pairs.filter((pair) => device.name.includes(pair)).length + (isUsable(device) && device.online ? 0.5 : 0);
  const listed = devices.toSorted((a, b) => rank(b) - rank(a)).slice(0, MAX_LISTED);
  const label = (device: TailscaleStatusDevice): string => (device.shared ? device.tailnetName : device.name);
  const width = Math.max(...listed.map((device) => label(device).length));
  const rows = listed.map(
    (device) =>
      `  ${label(device).padEnd(width)}  ${device.address.padEnd(15)}  ${[device.os, ...describeState(device)].join(", ")}`,
  );
  const omitted = devices.length - listed.length;
  return [...rows.sort(), ...(omitted > 0 ? [`  and ${omitted} more: tailscale status`] : [])].join("\n");
}

function describeState({ self, online, expired, shared }: TailscaleStatusDevice): string[] {
  if (self) return ["this machine"];
  return [...(shared ? ["shared from another tailnet"] : []), ...(expired ? ["expired"] : online ? [] : ["offline"])];
}
