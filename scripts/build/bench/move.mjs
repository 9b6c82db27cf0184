// `npm run bench:move`: how long the data move halts trading, in a running lab.
import bundle from "../../bundle.cjs";

bundle.run("scripts/migration/data-move/bench.ts");
