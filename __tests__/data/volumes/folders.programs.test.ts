import { execFileSync } from "node:child_process";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { NOT_RESTORED_FILE } from "../../../contracts/service-volumes";
import { permitVolumeInitialization } from "../../../scripts/deploy/first-deploy/volumes";
import { buildMarkNotRestoredScript } from "../../../scripts/data/restore/volumes/scripts";
import { NodeDouble } from "../../cluster/support/node-double";
import { DataNodeDouble } from "../../deploy/first-deploy/support/data-node";
import { SERVICES, withServices } from "./support/environment";

jest.setTimeout(60_000);

const PARENT = "srv/gvfx/gvfx-services";
let node: NodeDouble;
beforeEach(() => {
  node = new NodeDouble("server-1", (input) => Object.assign(input, { services: SERVICES }));
});
afterEach(() => node.remove());
const folder = (name: string): string => join(node.root, PARENT, `gvfx-svc-${name}`);
const modeOf = (path: string): number => statSync(path).mode & 0o777;

test("beside the live database a new volume is empty and open to any user of the image, and an existing one is untouched", async () => {
  node.write("srv/gvfx/gvfx-postgres/pgdata/PG_VERSION", "17\n");
  node.write(`${PARENT}/gvfx-svc-notes/note`, "text");
  const mode = modeOf(folder("notes"));
  expect((await node.run("start")).status).toBe(0);
  expect([modeOf(join(node.root, PARENT)), modeOf(folder("redis")), modeOf(folder("notes"))]).toEqual([
    0o700,
    0o777,
    mode,
  ]);
  expect([readdirSync(folder("redis")), readdirSync(folder("notes"))]).toEqual([[], ["note"]]);
  expect(node.has("srv/gvfx/gvfx-backup")).toBe(true);
});

test("on any other disk a new volume is marked, and only the platform's first boot removes the mark", async () => {
  const data = new DataNodeDouble(join(node.root, "srv/gvfx"));
  const permit = (): Promise<string> => permitVolumeInitialization(data.hosts(withServices()), data);
  expect((await node.run("start")).status).toBe(0);
  expect(readdirSync(folder("redis"))).toEqual([NOT_RESTORED_FILE]);
  await permit();
  expect(readdirSync(folder("redis"))).toEqual([]);

  data.loseDisk();
  await node.run("start");
  await expect(permit()).rejects.toMatchObject({ id: "volume-lost" });
  expect(readdirSync(folder("redis"))).toEqual([NOT_RESTORED_FILE]);
});

test("a folder that cannot be created stops the deploy before Nomad is touched", async () => {
  node.write(PARENT, "a file");
  const { status, restarts, output } = await node.run("start");
  expect([status, restarts, output]).toEqual([1, [], expect.stringContaining("volumes cannot be created")]);
});

test.each([
  [false, ["note"]],
  [true, [NOT_RESTORED_FILE, "note"]],
])(
  "a restore of the app's data marks a missing volume, and an existing one if the data moves (%s)",
  (isMove, files) => {
    node.write(`${PARENT}/gvfx-svc-notes/note`, "text");
    execFileSync("sh", { input: buildMarkNotRestoredScript([folder("notes"), folder("redis")], isMove) });
    expect([readdirSync(folder("notes")), readdirSync(folder("redis"))]).toEqual([files, [NOT_RESTORED_FILE]]);
  },
);
