/** The statements, settings and thresholds that "Known faults of the app" gives the operator, from its own text. */
import { readFileSync } from "node:fs";
import { production } from "../../../environments/example";
import { parseEnvironment } from "../../../environments/parse";
import type { Environment } from "../../../environments/schema";
import { evaluate } from "../../jobs/support/guide-example";

const PAGE = readFileSync("docs/reference/app-faults.md", "utf8");

/** Returns the SQL statement that contains `text`. */
export function findFaultStatement(text: string): string {
  const statement = [...PAGE.matchAll(/```sql\n([^`]+)```/g)].find(([, sql]) => sql.includes(text));
  if (!statement) throw new Error(`docs/reference/app-faults.md has no statement with "${text}"`);
  return statement[1];
}

/** Returns the example environment with the workaround's lines, and the values of its further steps. */
export function readWorkaround(): { environment: Environment; pair: string; maxOpenPositions: number } {
  const fields = evaluate(/```ts\n([^]+?)```/.exec(PAGE)![1]);
  const [, pair, limit] = /allow the instrument `(.+?)`.*`maxOpenPositions` (\d+)/.exec(PAGE)!;
  const environment = parseEnvironment("production", { ...production, ...fields });
  return { environment, pair, maxOpenPositions: Number(limit) };
}

/** Returns the raised freshness thresholds in seconds, by the app's name of the source. */
export function readRaisedThresholds(): Record<string, number> {
  const rows = readFileSync("docs/guides/app.md", "utf8").matchAll(/^\| ([a-z, ]+) \| [\d,]+ s \| ([\d,]+) s \|/gm);
  return Object.fromEntries(
    [...rows].flatMap(([, sources, seconds]) =>
      sources.split(", ").map((name) => [`bingx_${name.replace(" ", "_")}`, Number(seconds.replace(",", ""))]),
    ),
  );
}
