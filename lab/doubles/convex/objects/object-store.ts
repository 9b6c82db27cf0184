/**
 * Interface of the object store for files, exports and uploads: S3 buckets in the cluster, a folder on the legacy host.
 */
export const BUCKETS = ["files", "exports", "imports"] as const;
export type Bucket = (typeof BUCKETS)[number];

export interface ObjectSink {
  write(chunk: Uint8Array): Promise<void>;
  /** Completes the write. The object exists once this resolves. */
  end(): Promise<void>;
}

export interface ObjectStore {
  /** Type of the object store, which must not change during a database's lifetime. */
  readonly kind: "s3" | "local";
  put(bucket: Bucket, key: string, content: Uint8Array, contentType?: string): Promise<void>;
  /** Opens an object for writing in chunks, with constant memory use. */
  sink(bucket: Bucket, key: string, contentType: string): ObjectSink;
  /** Reads an object's bytes from `start` (inclusive) to `end` (exclusive). @throws if the object does not exist */
  read(bucket: Bucket, key: string, start: number, end: number): Promise<Uint8Array>;
  stream(bucket: Bucket, key: string): ReadableStream<Uint8Array>;
  exists(bucket: Bucket, key: string): Promise<boolean>;
  remove(bucket: Bucket, key: string): Promise<void>;
}
