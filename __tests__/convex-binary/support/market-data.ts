import { rmSync } from "node:fs";
import { join } from "node:path";
import { writeDataset } from "../../../lab/dataset/write";
import { validateSnapshot } from "../../../migration/snapshot/validate";
import { importSnapshot } from "../../../migration/systems/convex-import";
import type { ConvexTransferClient } from "../../../migration/systems/convex-transfer";

/** Replaces an instance's data with a generated data set. @param folder for working files */
export async function importDataset(
  instance: ConvexTransferClient,
  folder: string,
  options: Omit<Parameters<typeof writeDataset>[1], "seed">,
) {
  const { path } = await writeDataset(join(folder, "set.zip"), { seed: 1, ...options });
  await importSnapshot(instance, await validateSnapshot(path, { filesRequired: false }), { recordFolder: folder });
  rmSync(path);
}
