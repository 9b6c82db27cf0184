/** Lists the tailnet devices that the platform depends on, and checks each one's address, key expiry and tags. */
import { deviceName } from "../../../../constructs/tailnet/policy";
import { isLegacyHostSeparateMachine } from "../../../../constructs/tailnet/tags";
import type { TailnetEnvironment } from "../../../../constructs/tailnet/policy-types";
import { requiredTags } from "../../../../constructs/tailnet/requirements";
import type { TailnetDevice } from "../../../systems/tailscale";
import { failedOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import { MIN_PERSONAL_DEVICE_KEY_TTL } from "../thresholds";

export interface ExpectedDevice {
  readonly id: string;
  readonly title: string;
  readonly addresses: readonly string[];
  /** The full tailnet name that the device must have. Unset if this entry describes a group of devices. */
  readonly name?: string;
  /** The Tailscale tags that the device needs, because the tailnet policy's grants refer to them. */
  readonly tags: readonly string[];
  /** Whether the foundation stack tags the device and disables its Tailscale key expiry. */
  readonly managed: boolean;
  /** Whether the device stays logged in to Tailscale as a user, instead of being tagged. */
  readonly personal?: boolean;
}

/**
 * Returns one entry per node and for the legacy host, and one each for the external Consul servers and the Vault
 * servers.
 */
export function listExpectedTailnetDevices(env: TailnetEnvironment): ExpectedDevice[] {
  const { nodes, witness, consul, vault, legacy, tailnet } = env;
  const machines = [...nodes, witness];
  const required = requiredTags(env);
  const device = (id: string, title: string, addresses: readonly string[]): ExpectedDevice => {
    const tagging = required.find(({ name, address }) => name === id && addresses.includes(address));
    return { id, title, addresses, tags: tagging?.tags ?? [], managed: tagging?.taggedBy === "foundation" };
  };
  const elsewhere = consul.servers.filter((server) => !machines.some((node) => node.tailnetAddress === server));
  return [
    ...machines.map(({ name, tailnetAddress, tailnetName }) => ({
      ...device(name, name, tailnetAddress ? [tailnetAddress] : []),
      ...(tailnetName ? { name: deviceName(env, { tailnetName }) } : {}),
    })),
    device("consul", "Consul servers", elsewhere),
    device("vault", "Vault servers", vault?.servers ?? []),
    {
      ...device(
        "legacy",
        "legacy host",
        isLegacyHostSeparateMachine(env) && !legacy.retired ? [legacy.host.tailnetAddress] : [],
      ),
      personal: tailnet.legacyIdentity === "user",
    },
  ].filter(({ addresses }) => addresses.length > 0);
}

interface DeviceMatch {
  readonly address: string;
  readonly device: TailnetDevice | undefined;
}

function matchDevicesByAddress({ addresses }: ExpectedDevice, devices: readonly TailnetDevice[]): DeviceMatch[] {
  return addresses.map((address) => ({
    address,
    device: devices.find((device) => device.addresses.includes(address)),
  }));
}

export function checkDeviceAddresses(expected: ExpectedDevice, devices: readonly TailnetDevice[]): CheckOutcome {
  const found = matchDevicesByAddress(expected, devices);
  const absent = found.filter(({ device }) => !device).map(({ address }) => address);
  const named = expected.name === undefined ? undefined : devices.find((device) => device.name === expected.name);
  if (absent.length > 0) {
    return named
      ? failedOutcome(
          `${expected.name} has ${named.addresses.join(" and ")}, not ${absent.join(", ")}`,
          `Correct nodes[].tailnetAddress of ${expected.title} in the environment file to ${named.addresses[0] ?? "its address"}`,
        )
      : failedOutcome(
          `no device of the tailnet has ${absent.join(", ")}`,
          "On the machine: tailscale up; tailscale ip -4. If it has another address, correct the environment file",
        );
  }
  const [{ device }] = found;
  if (expected.name !== undefined && device?.name !== expected.name)
    return failedOutcome(
      `${expected.addresses[0]} belongs to the device ${device?.name}, not ${expected.name}`,
      `Correct nodes[].tailnetName or nodes[].tailnetAddress of ${expected.title} in the environment file`,
    );
  const waiting = found.filter(({ device }) => device?.authorized === false).map(({ device }) => device?.name);
  if (waiting.length > 0)
    return failedOutcome(`${waiting.join(", ")} waits for approval`, "In the admin console (Machines) approve it");
  return passedOutcome(found.map(({ address, device }) => `${device?.name} ${address}`).join(", "));
}

/**
 * Checks a device's Tailscale key expiry. When the key expires, the device drops out of the tailnet, and so out of the
 * cluster.
 */
export function checkTailnetDeviceKeyExpiry(expected: ExpectedDevice, devices: readonly TailnetDevice[]): CheckOutcome {
  const found = matchDevicesByAddress(expected, devices);
  const ending = found.flatMap(({ device }) =>
    device && !device.keyExpiryDisabled ? [`${device.name} at ${device.expires ?? "an unknown time"}`] : [],
  );
  const [{ device }] = found;
  if (device && ending.length > 0) {
    const left = Date.parse(device.expires ?? "") - Date.now();
    if (expected.managed && left > 0 && missingTags(expected, device).length > 0)
      return passedOutcome(`expires at ${device.expires}; foundation disables that`);
    if (expected.personal && left >= MIN_PERSONAL_DEVICE_KEY_TTL.milliseconds)
      return passedOutcome(`expires at ${device.expires}`);
  }
  if (ending.length > 0)
    return failedOutcome(
      `the Tailscale key expires for ${ending.join(", ")}; the machine would then leave the tailnet`,
      "In the admin console (Machines), for each: … > Disable key expiry",
    );
  const absent = found.filter(({ device }) => !device).map(({ address }) => address);
  return absent.length > 0
    ? failedOutcome(`no device of the tailnet has ${absent.join(", ")}`, `Fix tailnet.${expected.id}.device first`)
    : passedOutcome("does not expire");
}

/**
 * Checks that the devices have their required tags.
 * @param defined whether the tailnet's policy defines a tag; an undefined tag cannot be assigned yet
 */
export function checkRequiredDeviceTags(
  expected: ExpectedDevice,
  devices: readonly TailnetDevice[],
  defined: (tag: string) => boolean,
): CheckOutcome {
  const found = matchDevicesByAddress(expected, devices);
  const absent = found.filter(({ device }) => !device).map(({ address }) => address);
  if (absent.length > 0)
    return failedOutcome(
      `no device of the tailnet has ${absent.join(", ")}`,
      `Fix tailnet.${expected.id}.device first`,
    );
  if (expected.personal) {
    const tags = found[0].device?.tags ?? [];
    return tags.length === 0
      ? passedOutcome("none: it keeps its user's identity")
      : failedOutcome(
          `the device is tagged ${tags.join(", ")}, so it has no user identity, but tailnet.legacyIdentity is "user"`,
          'On the legacy host: tailscale up --advertise-tags= --force-reauth; or set tailnet.legacyIdentity to "tag"',
        );
  }
  const without = found.filter(({ device }) => missingTags(expected, device).length > 0);
  const missing = [...new Set(without.flatMap(({ device }) => missingTags(expected, device)))];
  if (missing.length === 0) return passedOutcome(expected.tags.join(", "));
  if (expected.managed) return passedOutcome(`foundation adds ${missing.join(", ")}`);
  if (!missing.every(defined))
    return passedOutcome(`add ${missing.join(", ")} after the first deploy, which defines it`);
  const alternative =
    { legacy: 'set tailnet.legacyIdentity to "user"', consul: "correct the tag", vault: "correct the tag" }[
      expected.id
    ] ?? "set witness.tailnetName";
  return failedOutcome(
    `${without.map(({ device }) => device?.name).join(", ")} does not carry ${missing.join(", ")}: the platform's grants refer to that tag, so the nodes would not reach it`,
    `In the admin console (Machines): … > Edit ACL tags, or ${alternative} in the environment file`,
  );
}

function missingTags({ tags }: ExpectedDevice, device: TailnetDevice | undefined): string[] {
  return tags.filter((tag) => !device?.tags?.includes(tag));
}
