// Entry point of `npm run bench:data`, which measures the speed and memory use of Convex snapshot validation.
import bundle from "../../scripts/bundle.cjs";

bundle.run("lab/bench/data.ts");
