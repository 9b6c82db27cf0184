/**
 * Model files that tests store through the app's Convex functions. Each has a row with its hash, so that a later test
 * can verify all that earlier tests stored, also in another run on the same lab.
 */
import { createHash, randomBytes } from "node:crypto";
import { request } from "../../../scripts/systems/http";
import { callConvex, insertRow, readRows } from "./convex-writer";
import { CONVEX } from "./lab-fixture";

const TABLE = "e2e_models";

export interface StoredModel {
  readonly storageId: string;
  readonly sha256: string;
}

/** Stores random bytes as the app stores a model, and a row that refers to them. */
export async function storeModel(url = CONVEX, bytes = 64 * 1024): Promise<StoredModel> {
  const content = randomBytes(bytes);
  const args = { data: { $bytes: content.toString("base64") }, contentType: "application/zip", filename: "model.zip" };
  const { storageId } = await callConvex<{ storageId: string }>("action", "storage:storeBinaryFile", args, url);
  const model = { storageId, sha256: createHash("sha256").update(content).digest("hex") };
  await insertRow(TABLE, model, url);
  return model;
}

export const findModelUrl = ({ storageId }: StoredModel, url = CONVEX): Promise<string | null> =>
  callConvex("query", "storage:getFileUrl", { storageId }, url);

/** Returns the models that have a row, oldest first. Asserts that each one's file downloads with the recorded hash. */
export async function readVerifiedModels(url = CONVEX): Promise<StoredModel[]> {
  const models = (await readRows<StoredModel>(TABLE, url)).map(({ storageId, sha256 }) => ({ storageId, sha256 }));
  for (const model of models) expect({ ...model, sha256: await hashDownload(model, url) }).toEqual(model);
  return models;
}

/** Returns the SHA-256 of a model's file, or why it has none. */
async function hashDownload(model: StoredModel, url: string): Promise<string> {
  const found = await findModelUrl(model, url);
  if (found === null) return "Convex has no such file";
  const hash = createHash("sha256");
  // The URL's host is reachable only inside the lab.
  const { status } = await request(`${url}${new URL(found).pathname}`, { onData: (chunk) => hash.update(chunk) });
  return status === 200 ? hash.digest("hex") : `the download failed with status ${status}`;
}
