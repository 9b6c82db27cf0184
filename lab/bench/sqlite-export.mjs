// Entry point of `npm run bench:sqlite`, which measures exports from the real Convex on SQLite.
import bundle from "../../scripts/bundle.cjs";

bundle.run("lab/bench/sqlite-export.ts");
