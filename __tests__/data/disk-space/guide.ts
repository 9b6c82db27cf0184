/** Reads docs/guides/disk-space.md, so that tests run its own text. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

export const GUIDE = readFileSync(join(__dirname, "../../../docs/guides/disk-space.md"), "utf8");
/** The shell command that the guide runs in Postgres's container. */
export const TRIM_COMMAND = /```sh\nnpm run gvfx -- exec gvfx-postgres --task postgres -- (.*?)```/s.exec(GUIDE)![1];
export const TRIM_KEEPS_DAYS = Number(/interval '(\d+) days'/.exec(TRIM_COMMAND)![1]);
/** Creates the tables that the command trims, and procedures that fill them. */
export const MARKET_DATA_SQL = readFileSync(join(__dirname, "market-data.sql"), "utf8");
