/** Writes to the lab's Convex, with a record of what was acknowledged. */
import { randomBytes } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { connect } from "../../../scripts/systems/connect";
import { createConvexAccess } from "../../../scripts/systems/convex/access";
import { callFunction, type FunctionKind } from "../../../scripts/systems/convex/functions";
import { ConvexTransferClient } from "../../../migration/systems/convex-transfer";
import { request } from "../../../scripts/systems/http";
import type { CutoverSide } from "../../../scripts/systems/sides";
import { environment, lab } from "./lab-fixture";

export const ROWS_PER_SECOND = 20;
/** Every tenth row names a new file of this size. */
const FILE_BYTES = 32 * 1024;
const ROWS_PER_FILE = 10;

export const convexOn = (node: string): string =>
  `http://127.0.0.1:${lab.published.find(({ machine, port }) => machine === node && port === environment.ports.convex)!.on}`;

/** Returns an admin client of one side's Convex. It keeps the first admin key that it reads. */
export const connectToConvex = (side: CutoverSide): ConvexTransferClient =>
  new ConvexTransferClient(createConvexAccess(connect(environment, {}), side));

export async function callConvex<T>(
  kind: FunctionKind,
  path: string,
  args: object,
  url = convexOn(environment.dataPlane.node),
): Promise<T> {
  const answer = await callFunction(url, kind, path, args, {});
  const { status, value, errorMessage } = JSON.parse(answer.text);
  if (status !== "success") throw new Error(`${path}: ${errorMessage ?? answer.text}`);
  return value;
}

export const insertRow = (table: string, payload: object, url?: string) =>
  callConvex("mutation", "data:write", { table, action: "insert", payload, select: ["id"] }, url);

/** Returns all rows of a table, without Convex's own fields. */
export const readRows = async <Row>(table: string, url?: string): Promise<Row[]> =>
  (await callConvex<{ data: Row[] }>("query", "data:query", { table, filters: [] }, url)).data;

/** Stores random text. */
export async function storeFile(bytes: number): Promise<{ storageId: string; content: string }> {
  const content = randomBytes(bytes).toString("base64").slice(0, bytes);
  const args = { content, contentType: "text/plain" };
  return { ...(await callConvex<{ storageId: string }>("action", "storage:storeTextFile", args)), content };
}

/** Returns a stored file's content; undefined when no row references it. */
export async function readFile(storageId: string, url = convexOn(environment.dataPlane.node)) {
  const found = await callConvex<string | null>("query", "storage:getFileUrl", { storageId }, url);
  return found === null ? undefined : (await request(`${url}${new URL(found).pathname}`)).text;
}

/**
 * Writes one row after the other to a new table, until it is stopped or a write fails. So n restored rows are the first
 * n.
 */
export class ConvexWriter {
  readonly table = `writes_${Date.now()}`;
  readonly acknowledged: { at: number; file?: { storageId: string; content: string } }[] = [];
  private stopped = false;
  private readonly ended = this.write().catch((error: Error) => error);

  /** Stops writing. @returns the error that stopped the writer earlier, if any */
  stop(): Promise<Error | undefined> {
    this.stopped = true;
    return this.ended;
  }

  /** Seconds between the acknowledgements of the last restored row and of the last row. */
  secondsLost(restoredRows: number): number {
    const kept = this.acknowledged.slice(0, restoredRows).at(-1);
    return kept ? (this.acknowledged.at(-1)!.at - kept.at) / 1_000 : Infinity;
  }

  private async write(): Promise<undefined> {
    const began = Date.now();
    for (let number = 0; !this.stopped; number++) {
      const file = number % ROWS_PER_FILE === 0 ? await storeFile(FILE_BYTES) : undefined;
      await insertRow(this.table, { number, file: file?.storageId ?? null, note: randomBytes(100).toString("hex") });
      this.acknowledged.push({ at: Date.now(), file });
      await pause(Math.max(0, began + ((number + 1) * 1_000) / ROWS_PER_SECOND - Date.now()));
    }
  }
}
