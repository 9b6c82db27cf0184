/** The statement that undoes the repair, from the manual's own text. */
import { readFileSync } from "node:fs";

const GUIDE = readFileSync("docs/guides/backfill.md", "utf8");

export const UNDO_STATEMENT = /### Undo the repair\n[^]*?```sql\n([^`]+)```/.exec(GUIDE)![1];
