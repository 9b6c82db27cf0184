import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { imageReference, nodePlatform, OBJECT_STORE_EXECUTABLE, MINIO_FORK_IMAGE } from "../../contracts/images";

const digest = `sha256:${"1".repeat(64)}`;

test.each([
  [MINIO_FORK_IMAGE.image, MINIO_FORK_IMAGE.tag, MINIO_FORK_IMAGE.image],
  [MINIO_FORK_IMAGE.image, "RELEASE.2025-09-07T16-13-09Z", "minio/minio"],
  [MINIO_FORK_IMAGE.image, "RELEASE.2025-08-13T08-35-41Z", "minio/mc"],
  ["registry.example.com/minio", "RELEASE.2025-09-07T16-13-09Z", "registry.example.com/minio"],
])("the repository %s, with a digest pinned from the tag %s, is pulled from %s", (repository, source, expected) => {
  expect(imageReference(repository, { digest, source })).toBe(`${expected}@${digest}`);
});

test.each(["silo", "minio"])(
  "the object store's start command works in an image whose server binary is named %s",
  (name) => {
    const PATH = mkdtempSync(join(tmpdir(), "gvfx-image-"));
    try {
      writeFileSync(join(PATH, name), `#!/bin/sh\necho ${name} "$1"`, { mode: 0o755 });
      expect(String(execFileSync("/bin/sh", ["-c", `exec ${OBJECT_STORE_EXECUTABLE} server`], { env: { PATH } }))).toBe(
        `${name} server\n`,
      );
    } finally {
      rmSync(PATH, { recursive: true });
    }
  },
);

test.each(["amd64", "arm64"])(
  "the nodes' image platform follows the architecture of the Nomad download: %s",
  (architecture) => {
    const url = `https://example.com/nomad_2.0.5_linux_${architecture}.zip`;
    expect(nodePlatform({ versions: { nomad: { url } } })).toBe(`linux/${architecture}`);
  },
);
