/** The choice of the Postgres image. An image is a double that only reports its versions; one real Postgres restores. */
import { chmodSync, readFileSync } from "node:fs";
import type { BackupManifest } from "../../../contracts/backup";
import { imageReference, UNPINNED_IMAGES } from "../../../contracts/images";
import { environment } from "../../jobs/support/example-environment";
import { makeBackup } from "./support/backup-fixture";
import { at, missing, put, registeredJobs, restore, storeBase, useNodes } from "./support/stream-fixture";

jest.setTimeout(300_000);
const PINNED = imageReference(environment.images.postgres, UNPINNED_IMAGES.postgres);
const RECORDED = "postgres@sha256:recorded";

function defineImage(image: string, major: number, collation: string): void {
  for (const [program, output] of Object.entries({
    postgres: `postgres (PostgreSQL) ${major}.9`,
    getconf: collation,
  })) {
    const path = at("engine/images", image.replace(/\W/g, "_"), program);
    put(path, `#!/bin/sh\necho '${output}'\n`);
    chmodSync(path, 0o755);
  }
}

(missing ? describe.skip : describe)(`the Postgres image${missing}`, () => {
  let major: number;
  let older: string;
  useNodes();
  beforeAll(() => {
    const backup = makeBackup(at());
    const manifest = backup.seal();
    major = Number.parseInt(manifest.postgres.version);
    older = storeBase(backup, manifest, new Date());
    const postgres: BackupManifest["postgres"] = { ...manifest.postgres, image: RECORDED, collation: "glibc 2.36" };
    put(at("run/alloc/data/manifest.json"), JSON.stringify({ ...manifest, postgres }));
    storeBase(backup, manifest, new Date());
  });
  afterEach(() => void registeredJobs.splice(0));

  test("used for a restore is the currently pinned image if it differs from the backup's only by a minor upgrade", async () => {
    defineImage(PINNED, major, "glibc 2.36");
    expect(await restore("--in-place", "--plan")).toMatchObject({ code: 0, report: { warnings: [] } });
  });

  test("used for a restore is the image that the backup recorded if the pinned image has a different collation version", async () => {
    defineImage(PINNED, major, "glibc 2.41");
    expect(await restore()).toMatchObject({ code: 0, report: { warnings: [expect.stringContaining(RECORDED)] } });
    const onData = readFileSync(at("engine/calls"), "utf8").match(/.*"PGDATA=.*/g);
    expect(onData).toEqual([expect.stringContaining(RECORDED)]);
  });

  test.each([
    ["major", 1, "glibc 2.36"],
    ["collation", 0, "musl"],
  ])(
    "of the deployed job must have the backup's %s version, or an in-place restore is refused",
    async (_, newer, collation) => {
      defineImage(PINNED, major, "glibc 2.36");
      defineImage("deployed", major + newer, collation);
      registeredJobs.push({ id: "gvfx-postgres", state: "running", node: "server-1", image: "deployed" });
      expect(await restore("--in-place", "--confirm", "production")).toMatchObject({
        code: 1,
        report: { problems: [{ what: expect.stringContaining("deployed"), fix: expect.stringContaining(RECORDED) }] },
      });
    },
  );

  test("is refused if its major version differs from that of a backup that recorded no image", async () => {
    defineImage(PINNED, major + 1, "glibc 2.36");
    expect(await restore("--snapshot", older)).toMatchObject({
      code: 1,
      report: { problems: [{ fix: expect.stringContaining(`Postgres ${major} `) }] },
    });
  });
});
