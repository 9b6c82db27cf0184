// Entry point of `npm run conformance`, which checks that a real program behaves as the platform expects.
import bundle from "../bundle.cjs";

bundle.run("scripts/build/conformance.ts");
