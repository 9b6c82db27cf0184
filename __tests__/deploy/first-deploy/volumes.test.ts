import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { kvPaths } from "../../../contracts/kv";
import { VOLUME_INIT_PERMIT_FILE, STATEFUL_JOBS } from "../../../contracts/volumes";
import { permitVolumeInitialization } from "../../../scripts/deploy/first-deploy/volumes";
import { environment } from "../../jobs/support/example-environment";
import { DataNodeDouble } from "./support/data-node";

let node: DataNodeDouble;
beforeEach(() => {
  node = new DataNodeDouble(mkdtempSync(join(tmpdir(), "gvfx it's volumes ")));
});
afterEach(() => rmSync(node.root, { recursive: true }));
const permit = () => permitVolumeInitialization(node.hosts(environment), node);

test("a new environment's empty volumes get a permit file that allows their initialization, and volumes with data get none", async () => {
  await permit();
  expect(node.permits()).toEqual(STATEFUL_JOBS);
  node.boot(...STATEFUL_JOBS);
  await permit();
  expect(node.permits()).toEqual([]);
});

test("after an interrupted first boot, the volume that is still empty gets a renewed permit to initialize", async () => {
  await permit();
  node.jobs = [...STATEFUL_JOBS];
  node.boot("gvfx-objectstore");
  const file = join(node.root, "gvfx-postgres", VOLUME_INIT_PERMIT_FILE);
  writeFileSync(file, "1\n");
  await permit();
  expect(node.permits()).toEqual(["gvfx-postgres"]);
  expect(Number(readFileSync(file, "utf8"))).toBeGreaterThan(Date.now() / 1_000);
});

test("empty volumes still get a permit to initialize if only the Postgres and object store jobs are registered, as after a direct cdktf deploy", async () => {
  node.jobs = [...STATEFUL_JOBS];
  await permit();
  expect(node.permits()).toEqual(STATEFUL_JOBS);
});

test.each<[string, () => unknown]>([
  ["a disk lost after the first boot, with every state and job", () => permit().then(() => node.loseDisk())],
  ["an earlier release's jobs", () => (node.jobs = ["gvfx-postgres", "gvfx-convex"])],
  ["an earlier release's keys", () => node.keys.set(kvPaths(environment.nomad.namespace).workerOwner, "nomad")],
  ["one volume that still has data", () => node.boot("gvfx-postgres")],
])("an empty volume is reported as lost, and gets no permit to initialize, given %s", async (_, arrange) => {
  await arrange();
  await expect(permit()).rejects.toMatchObject({ id: "volume-lost" });
  expect(node.permits()).toEqual([]);
});

test("once the platform has run, an empty volume is reported as lost even if it has a leftover permit to initialize", async () => {
  await permit();
  node.jobs = ["gvfx-convex"];
  await expect(permit()).rejects.toMatchObject({ id: "volume-lost" });
});

test.each<[string, () => unknown]>([
  ["an empty volume beside later jobs", () => (node.jobs = ["gvfx-convex"])],
  [
    "a permit beside the cutover stack's key",
    () => permit().then(() => node.keys.set(kvPaths(environment.nomad.namespace).workerOwner, "legacy")),
  ],
])(
  "a resumed first deploy still reports the volume as lost, instead of initializing it, given %s",
  async (_, arrange) => {
    await arrange();
    await expect(permitVolumeInitialization(node.hosts(environment), node, { resumed: true })).rejects.toMatchObject({
      id: "volume-lost",
    });
  },
);

test("no permit to initialize a volume is written when Nomad's job list or a volume cannot be read", async () => {
  node.knownJobs = () => Promise.reject(new Error("no leader"));
  await expect(permit()).rejects.toThrow("no leader");
  rmSync(join(node.root, "gvfx-objectstore"), { recursive: true });
  await expect(permit()).rejects.toMatchObject({ id: "volume-unreadable" });
  expect([node.permits(), node.keys.size]).toEqual([[], 0]);
});
