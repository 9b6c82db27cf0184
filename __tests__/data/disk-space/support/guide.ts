/** The guide's text, and the trim job's task. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { buildMarketDataTrimJob } from "../../../../constructs/jobs/trim";
import { quoteShellWord } from "../../../../contracts/shell";
import { everything, pinned } from "../../../jobs/support/example-environment";

const [task] = buildMarketDataTrimJob(everything, pinned).group.tasks;
const { PGHOST: _host, PGPORT: _port, ...variables } = task.env!;

export const GUIDE = readFileSync(join(__dirname, "../../../../docs/guides/maintenance.md"), "utf8");
/** The task's script and variables, for the server at PGHOST and PGPORT. */
export const TRIM_COMMAND = [
  ...Object.entries({ ...variables, PGUSER: "postgres", APP_DB_PASSWORD: "" }).map(
    ([name, value]) => `export ${name}=${quoteShellWord(value)}`,
  ),
  task.templates![1].data,
].join("\n");
export const TRIM_KEEPS_DAYS = everything.marketDataRetention!.hours / 24;
/** Creates the tables that the command trims, and procedures that fill them. */
export const MARKET_DATA_SQL = readFileSync(join(__dirname, "../market-data.sql"), "utf8");
