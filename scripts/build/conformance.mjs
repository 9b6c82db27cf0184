// `npm run conformance`: whether a real program does what the platform asks of it.
import bundle from "../bundle.cjs";

bundle.run("scripts/build/conformance.ts");
