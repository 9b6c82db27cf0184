/** The guards' handling of the permit, in this machine's shell. guard.programs.test.ts runs them in their images. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { OBJECTSTORE_VOLUME_GUARD, POSTGRES_VOLUME_GUARD } from "../../../constructs/jobs/first-boot";
import { VOLUME_INIT_PERMIT_FILE, STATEFUL_JOBS } from "../../../contracts/volumes";
import { permitVolumeInitialization } from "../../../scripts/deploy/first-deploy/volumes";
import { environment } from "../../jobs/support/example-environment";
import { DataNodeDouble } from "./support/data-node";

let node: DataNodeDouble;
beforeEach(async () => {
  node = new DataNodeDouble(mkdtempSync(join(tmpdir(), "gvfx-guard-")));
  await permitVolumeInitialization(node.hosts(environment), node);
});
afterEach(() => rmSync(node.root, { recursive: true }));

/** @returns the exit status of each job's guard */
function runGuards(): (number | null)[] {
  const env = { ...process.env, GVFX_INITIALIZE: "no", PGDATA: join(node.root, "gvfx-postgres", "pgdata") };
  const objectstore = OBJECTSTORE_VOLUME_GUARD.replaceAll("/data", join(node.root, "gvfx-objectstore"));
  return [POSTGRES_VOLUME_GUARD, objectstore].map((guard) => spawnSync("bash", ["-euc", guard], { env }).status);
}

test("after the start scripts reject expired permits to initialize their volumes, the next deploy can issue new permits", async () => {
  for (const job of STATEFUL_JOBS) writeFileSync(join(node.root, job, VOLUME_INIT_PERMIT_FILE), "1\n");
  expect(runGuards()).toEqual([78, 78]);
  await expect(permitVolumeInitialization(node.hosts(environment), node)).resolves.toContain(
    "will be initialized once",
  );
});

test("the start script deletes a leftover initialization permit from a volume that already has data", () => {
  node.boot(...STATEFUL_JOBS);
  for (const job of STATEFUL_JOBS) writeFileSync(join(node.root, job, VOLUME_INIT_PERMIT_FILE), "9999999999\n");
  expect([runGuards(), node.permits()]).toEqual([[0, 0], []]);
});
