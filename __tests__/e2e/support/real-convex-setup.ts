/** Checks that this machine can run the tests on the real Convex, which deploy their lab themselves and never skip. */
import { readAppCheckoutSettings } from "../../../lab/commands/app-source";
import { canHaveTailnet, findMissing } from "./lab-fixture";

export default function setUp(): void {
  if (!readAppCheckoutSettings(process.env)?.convex)
    throw new Error(
      "GVFX_LAB_CONVEX is not set, so these tests would run on the Convex double and prove nothing.\n" +
        "Fix: GVFX_LAB_CONVEX=official GVFX_APP_SOURCE=<checkout of the app> npm run test:real-convex",
    );
  const missing = findMissing();
  if (missing !== undefined) throw new Error(`No lab can run on this machine: ${missing}.\nFix: see lab/README.md`);
  // Keep the app's doubles by default: its own images take long to build, and are not what is tested here.
  process.env.GVFX_APP_IMAGES ??= "";
  if (!process.env.GVFX_E2E_LAB && !canHaveTailnet()) process.env.GVFX_E2E_LAB = "lab-without-tailnet";
}
