import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { encode } from "@msgpack/msgpack";
import { packTar } from "modern-tar";
import { hashNomadSnapshotState } from "../../../runtime/backup/nomad-revision";

/** Builds a double of a Nomad snapshot. Its job follows 4 MB of variables, more than the tar reader buffers. */
async function buildSnapshot(jobIndex: number): Promise<Buffer> {
  const records = [
    { Key: "acl_token", Value: 1 },
    { ID: "node", SchedulingEligibility: "eligible" },
    ...Array.from({ length: 400 }, (_, at) => ({ Path: `app/${at}`, ModifyIndex: 1, Data: "x".repeat(10_000) })),
    { ID: "job", ParentID: "", JobModifyIndex: jobIndex },
  ];
  const files = {
    "meta.json": Buffer.from("{}"),
    "state.bin": Buffer.concat(records.map((record) => encode(record))),
    SHA256SUMS: Buffer.from("-"),
  };
  return gzipSync(
    await packTar(Object.entries(files).map(([name, body]) => ({ header: { name, size: body.length }, body }))),
  );
}

function hash(snapshot: Buffer): Promise<string> {
  const file = join(mkdtempSync(join(tmpdir(), "snapshot-")), "nomad.snap");
  writeFileSync(file, snapshot);
  return hashNomadSnapshotState(file, 0);
}

test("the last record of a large snapshot changes its revision", async () => {
  expect(await hash(await buildSnapshot(1))).not.toBe(await hash(await buildSnapshot(2)));
});

test("a snapshot that lacks its last bytes has no revision", async () => {
  await expect(hash((await buildSnapshot(1)).subarray(0, -4))).rejects.toThrow("unexpected end of file");
});
