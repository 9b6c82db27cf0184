// Entry point of `npm run bench:growth`, which measures how a running lab's data and memory grow.
import bundle from "../../bundle.cjs";

bundle.run("scripts/build/bench/lab-growth/main.ts");
