/** Takes the lab down after the last end-to-end test, in any state; GVFX_E2E_KEEP=1 leaves it. */
import { gvfxLab } from "./lab-fixture";

export default async function tearDown(): Promise<void> {
  if (process.env.GVFX_E2E_MISSING || process.env.GVFX_E2E_KEEP) return;
  await gvfxLab("down");
}
