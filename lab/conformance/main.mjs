// Entry point of `npm run conformance`, which checks that a real program behaves as the platform expects.
import bundle from "../../scripts/bundle.cjs";

bundle.run("lab/conformance/main.ts");
