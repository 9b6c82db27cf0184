/**
 * Keeps Terraform from deleting a `tailscale_device_tags` resource. The provider deletes one by setting an empty list
 * of tags, which Tailscale refuses: only a new login on the device removes its last tag. The resource is removed from
 * the state instead, and the device keeps its tags.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { STACK_FILES } from "../../../constructs/state/stack-guard";
import { ProblemError } from "../../../contracts/problem";
import { allowInDryRun } from "../../command/write-guard";
import { replaceFile } from "../replace-file";

export const isDeviceTagsAddress = (address: string): boolean => address.startsWith("tailscale_device_tags.");

const planSchema = z.object({
  resource_changes: z
    .array(z.object({ address: z.string(), change: z.object({ actions: z.array(z.string()), before: z.unknown() }) }))
    .default([]),
});
const tagsSchema = z.object({ device_id: z.string(), tags: z.array(z.string()) });

/** Returns the notice for devices whose tags Terraform no longer manages. */
export function describeKeptTags(devices: string): string {
  return (
    `The tags of ${devices} remain, with the tailnet access that they grant: Tailscale removes a device's last tag only at a new login.\n` +
    "Fix: unless a device is still a node, remove it in the admin console (Machines), or run on its console: tailscale up --force-reauth --advertise-tags="
  );
}

interface PlanKeepingTagsOptions {
  /** The stack's folder. */
  readonly folder: string;
  /** Saves a plan, and returns it as printed by `terraform show -json`; undefined if there are no changes. */
  readonly plan: () => Promise<unknown>;
  readonly notify: (line: string) => void;
}

/**
 * Plans a stack. If the plan would delete a device's tags, plans again with `removed` blocks for them.
 * @throws ProblemError "device-still-tagged" if a node moves to another device while its old one has tags. The
 * resource's address is still in use then, so no `removed` block can name it.
 */
export async function planKeepingDeviceTags({ folder, plan, notify }: PlanKeepingTagsOptions): Promise<unknown> {
  const first = await plan();
  const deletions = planSchema.parse(first ?? {}).resource_changes.flatMap(({ address, change }) => {
    if (!isDeviceTagsAddress(address) || !change.actions.includes("delete")) return [];
    const { device_id: device, tags } = tagsSchema.parse(change.before);
    return tags.length === 0 ? [] : [{ address, device, replaced: change.actions.includes("create") }];
  });
  if (deletions.length === 0) return first;

  const replaced = deletions.filter((deletion) => deletion.replaced).map(({ device }) => device);
  if (replaced.length > 0)
    throw new ProblemError(
      "device-still-tagged",
      { devices: replaced },
      `a node has a new tailnet device, but its old one (ID ${replaced.join(", ")}) still has the platform's tags, and so its access. ` +
        "Tailscale removes a device's last tag only at a new login.\n" +
        "Fix: remove the old device in the admin console (Machines), or run on its console: " +
        "tailscale up --force-reauth --advertise-tags=\nThen deploy again.",
    );

  // A saved plan contains its configuration, so the file is needed only while planning.
  const file = removedBlocksPath(folder);
  const removed = deletions.map(({ address }) => ({ from: address, lifecycle: { destroy: false } }));
  allowInDryRun("temporary", () => replaceFile(file, JSON.stringify({ removed })));
  notify(describeKeptTags(`device ${deletions.map(({ device }) => device).join(", ")}`));
  return plan().finally(() => clearRemovedBlocks(folder));
}

/** Deletes the `removed` blocks, which would fail a later plan if their node returned. */
export function clearRemovedBlocks(folder: string): void {
  rmSync(removedBlocksPath(folder), { force: true });
}

const removedBlocksPath = (folder: string): string => join(folder, STACK_FILES.removedTags);
