// Entry point of `npm run bench:data`, which measures the speed and memory use of Convex snapshot validation.
import bundle from "../../bundle.cjs";

bundle.run("scripts/build/bench/data.ts");
