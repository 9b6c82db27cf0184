/** Tests the `restic` task on a completely full backup volume, using a small tmpfs. */
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, mkdtempSync, rmdirSync, statfsSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { resticMissing, ResticTask } from "./support/restic-task";
import { RunFolder } from "./support/run-folder";

const MIB = 2 ** 20;
const mount = (at: string): boolean => spawnSync("mount", ["-t", "tmpfs", "-o", "size=48m", "tmpfs", at]).status === 0;
const unmount = (at: string): boolean => spawnSync("umount", [at]).status === 0;

function mountMissing(): string | undefined {
  const at = mkdtempSync(join(tmpdir(), "gvfx-mount-"));
  const permitted = mount(at) && unmount(at);
  rmdirSync(at);
  return permitted ? undefined : "mounting a tmpfs needs root on Linux";
}

describeUnless(resticMissing() ?? mountMissing(), "a full backup disk", () => {
  test("makes the backup run prune old snapshots first, and the same run then stores its backup", () => {
    const folder = new RunFolder();
    const task = new ResticTask(folder);
    expect(mount(task.volume)).toBe(true);
    try {
      for (let run = 0; run < 2; run++) {
        task.writeBaseBackup(randomBytes(8 * MIB));
        expect(task.start({ BALLAST_MIB: "20" })).toMatchObject({ status: 0 });
        task.nextRun();
      }
      expect(() => writeFileSync(join(task.volume, "filler"), Buffer.alloc(48 * MIB))).toThrow(/ENOSPC/);
      expect(statfsSync(task.volume).bavail).toBe(0);

      task.writeBaseBackup("small");
      // Deleting the 20 MiB ballast file is not enough to free the 24 MiB reserve, so the task must also prune.
      expect(task.start({ KEEP_LAST: "1", RESERVE_MIB: "24" })).toMatchObject({ status: 0, stderr: "" });
      expect(task.snapshots(task.local).map(({ tags }) => tags[1])).toEqual(["run:run-3"]);
      expect(existsSync(join(task.volume, "ballast"))).toBe(true);
      expect(task.restic(task.local, "check", "--read-data").status).toBe(0);
    } finally {
      unmount(task.volume);
      folder.remove();
    }
  }, 180_000);
});
