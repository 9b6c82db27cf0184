// Entry point of `npm run bench:sqlite`, which measures exports from the real Convex on SQLite.
import bundle from "../../bundle.cjs";

bundle.run("scripts/build/bench/sqlite-export.ts");
