import { readdirSync } from "node:fs";
import { NOT_RESTORED_FILE } from "../../../contracts/service-volumes";
import { twoNodes } from "../restore/support/two-nodes";
import { SERVICES, withServices } from "./support/environment";

jest.setTimeout(120_000);

const VOLUME = "gvfx-services/gvfx-svc-redis";

test.each([
  ["server-1", ["dump.rdb"]],
  ["server-2", [NOT_RESTORED_FILE, "dump.rdb"]],
])(
  "an in-place restore on server-1 of data from %s leaves the volume with %j, and names its restore",
  async (from, files) => {
    const nodes = twoNodes(undefined, from, withServices({ redis: SERVICES.redis }));
    try {
      nodes.put(`${VOLUME}/dump.rdb`);
      await nodes.prove();
      const { code, said } = await nodes.gvfx(
        "restore",
        "--in-place",
        "--snapshot",
        "01234567",
        "--confirm",
        "production",
      );
      expect([code ?? 0, said]).toEqual([
        0,
        expect.stringContaining("data restore --volume redis --confirm production"),
      ]);
      expect(readdirSync(nodes.at(VOLUME))).toEqual(files);
    } finally {
      nodes.remove();
    }
  },
);
