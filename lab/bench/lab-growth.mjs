// Entry point of `npm run bench:growth`, which measures how a running lab's data and memory grow.
import bundle from "../../scripts/bundle.cjs";

bundle.run("lab/bench/lab-growth/main.ts");
