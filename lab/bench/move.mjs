// Entry point of `npm run bench:move`, which measures how long the data move halts trading. Needs a running lab.
import bundle from "../../scripts/bundle.cjs";

bundle.run("lab/bench/move.ts");
