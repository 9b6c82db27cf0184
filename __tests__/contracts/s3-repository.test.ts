import { parseS3Repository } from "../../contracts/s3-repository";

const ACCOUNT = "0123456789abcdef".repeat(2);

test.each([
  [
    "s3:s3.us-west-004.backblazeb2.com/Gold-Backups/a/b/",
    "https://s3.us-west-004.backblazeb2.com",
    "Gold-Backups",
    "a/b",
  ],
  ["s3:https://storage.googleapis.com/gold_backups", "https://storage.googleapis.com", "gold_backups", ""],
  ["s3://s3.amazonaws.com/backups/production", "https://s3.amazonaws.com", "backups", "production"],
  ["s3:s3.dualstack.eu-west-1.amazonaws.com/backups", "https://s3.dualstack.eu-west-1.amazonaws.com", "backups", ""],
  [
    `s3:${ACCOUNT}.eu.r2.cloudflarestorage.com/backups`,
    `https://${ACCOUNT}.eu.r2.cloudflarestorage.com`,
    "backups",
    "",
  ],
  ["s3:fra1.digitaloceanspaces.com/backups", "https://fra1.digitaloceanspaces.com", "backups", ""],
  ["s3:minio.s3.example.com/backups", "https://minio.s3.example.com", "backups", ""],
  ["s3:http://nas/backups", "http://nas", "backups", ""],
])("%s is parsed into endpoint, bucket and prefix", (text, endpoint, bucket, prefix) =>
  expect(parseS3Repository(text)).toEqual({ endpoint, bucket, prefix }),
);

test.each([
  ["s3://backups/production", "s3:s3.amazonaws.com/backups/production"],
  ["s3:backups", "s3:s3.amazonaws.com/backups"],
  ["s3:https://backups.s3.amazonaws.com/production", "s3:https://s3.amazonaws.com/backups/production"],
  ["s3:my.backups.s3.eu-west-1.amazonaws.com", "s3:s3.eu-west-1.amazonaws.com/my.backups"],
  ["s3:Gold.s3.us-west-004.backblazeb2.com/one", "s3:s3.us-west-004.backblazeb2.com/Gold/one"],
  ["s3:backups.storage.googleapis.com/one", "s3:storage.googleapis.com/backups/one"],
  ["s3:backups.fra1.digitaloceanspaces.com/one", "s3:fra1.digitaloceanspaces.com/backups/one"],
  [`s3:backups.${ACCOUNT}.r2.cloudflarestorage.com/one`, `s3:${ACCOUNT}.r2.cloudflarestorage.com/backups/one`],
])(
  "the repository address %s, which restic would misread, is rejected with an error that suggests %s",
  (text, corrected) => {
    expect(() => parseS3Repository(text)).toThrow(corrected);
    expect(parseS3Repository(corrected).endpoint).toMatch(/^https:/);
  },
);

test.each(["ab", "-abc", "abc_", "a..b", "10.0.0.1", "a".repeat(64)])(
  "a repository address with the invalid S3 bucket name %s is rejected",
  (bucket) => expect(() => parseS3Repository(`s3:s3.example.com/${bucket}`)).toThrow("restic refuses"),
);
