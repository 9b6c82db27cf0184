// Entry point of `npm run bench:move`, which measures how long the data move halts trading. Needs a running lab.
import bundle from "../../bundle.cjs";

bundle.run("scripts/migration/data-move/bench.ts");
