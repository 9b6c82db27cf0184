/** The object store's pin: the warning about a vulnerable release, and the policy rules of the fixed one. */
import { BACKUP_POLICY, CONVEX_POLICY } from "../../constructs/jobs/objectstore";
import { MINIO_FORK_IMAGE, UNPINNED_IMAGES } from "../../contracts/images";
import { describeMinioImageAdvisory } from "../../scripts/deploy/image-advisory";
import { formatPlatformStatus } from "../../scripts/health/status/command";
import { readCommands } from "../data/backup/support/off-site-guide";
import { status } from "../health/status/support/observed";

const describePin = (source: string | null) =>
  describeMinioImageAdvisory({ ...UNPINNED_IMAGES, minio: { digest: `sha256:${"1".repeat(64)}`, source } }, "gvfx");

test.each(["RELEASE.2025-09-07T16-13-09Z", "RELEASE.2026-10-26T00-00-00Z", "RELEASE.2026-11-09T00-00-00Z-amd64"])(
  "an object store image pinned to the vulnerable %s gets a warning with the changelog's upgrade command",
  (source) => {
    const [resolve] = /images resolve .*/.exec(readCommands("CHANGELOG.md", "Upgrade the object store"))!;
    expect(describePin(source)).toContain(`Fix: gvfx ${resolve} &&`);
  },
);

test.each([MINIO_FORK_IMAGE.tag, "RELEASE.2027-01-02T00-00-00Z", null])(
  "an object store image pinned to %s gets no vulnerability warning",
  (source) => {
    expect(describePin(source)).toBeUndefined();
  },
);

test("gvfx status prints the warning about a vulnerable object store image, but does not count it as a problem", () => {
  const imageAdvisory = describePin("RELEASE.2026-10-26T00-00-00Z");
  const warned = status({}, { imageAdvisory });
  expect(formatPlatformStatus(warned)).toContain("SN-2026-020");
  expect(warned.problems).toEqual([]);
});

const guidePolicy = /<<EOF\n([^]*?)\nEOF/.exec(readCommands("docs/guides/backup.md", "Create the nodes' key"))![1];

test.each([
  ["Convex", CONVEX_POLICY],
  ["the backup", BACKUP_POLICY],
  ["the off-site guide", JSON.parse(guidePolicy)],
])(
  "the S3 policy for %s has only fields that the Silo object store accepts, and every resource ARN names a bucket",
  (_, policy) => {
    expect(policy).toEqual({ Version: "2012-10-17", Statement: expect.arrayContaining([expect.anything()]) });
    for (const statement of policy.Statement) {
      expect(Object.keys(statement).join()).toMatch(/^Effect,Action,Resource(,Condition)?$/);
      for (const resource of [statement.Resource].flat()) expect(resource).toMatch(/^arn:aws:s3:::[^/]/);
    }
  },
);
