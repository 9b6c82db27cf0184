/** What the machine that gvfx runs on must have. */
import { statfs } from "node:fs/promises";
import type { Environment } from "../../../../environments/schema";
import type { Check } from "../check";
import { fail, pass } from "../../../command/outcome";

const GIB = 2 ** 30;

/** Exports of the data move are kept here: known before anything is deployed, and not in the evening of the move. */
export function hereChecks({ dataMove, legacy }: Pick<Environment, "dataMove" | "legacy">): Check[] {
  if (legacy.retired) return [];
  return [
    {
      id: "here.room",
      target: "this machine",
      title: "room for the exports of the data move",
      needs: [],
      async run() {
        const { bavail, bsize } = await statfs(".");
        const free = `${((bavail * bsize) / GIB).toFixed(1)} GiB are free`;
        return bavail * bsize >= dataMove.room.bytes
          ? pass(free)
          : fail(
              `${free}, and ${dataMove.room.toString()} are needed (dataMove.room)`,
              "Make room here, or run gvfx from a machine that has it; lower dataMove.room when the data is known to be smaller",
            );
      },
    },
  ];
}
