/** Object store in S3, with path-style URLs. Like the real backend, it does not create buckets. */
import { S3Client } from "bun";
import type { Bucket, ObjectStore } from "./object-store";

export interface S3Settings {
  readonly endpoint: string;
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly buckets: Readonly<Record<Bucket, string>>;
}

/** S3's minimum part size for multipart uploads. Larger parts would only use more memory. */
const PART_SIZE = 5 * 1024 * 1024;

/** @param prefix prepended to every key, so that instances can share buckets */
export function createS3ObjectStore(settings: S3Settings, prefix: string): ObjectStore {
  const { endpoint, region, accessKeyId, secretAccessKey } = settings;
  const client = new S3Client({ endpoint, region, accessKeyId, secretAccessKey, virtualHostedStyle: false });
  const file = (bucket: Bucket, key: string, type?: string) =>
    client.file(`${prefix}/${key}`, { bucket: settings.buckets[bucket], ...(type && { type }) });
  return {
    kind: "s3",
    async put(bucket, key, content, contentType) {
      await file(bucket, key, contentType).write(content);
    },
    sink(bucket, key, contentType) {
      const writer = file(bucket, key, contentType).writer({ partSize: PART_SIZE, queueSize: 2, retry: 3 });
      return {
        async write(chunk) {
          writer.write(chunk);
          await writer.flush();
        },
        async end() {
          await writer.end();
        },
      };
    },
    read: async (bucket, key, start, end) => new Uint8Array(await file(bucket, key).slice(start, end).arrayBuffer()),
    stream: (bucket, key) => file(bucket, key).stream(),
    exists: (bucket, key) => file(bucket, key).exists(),
    remove: (bucket, key) => file(bucket, key).delete(),
  };
}
