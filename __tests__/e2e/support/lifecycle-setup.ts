/** Checks whether this machine can run the lifecycle test, which deploys its lab itself. */
import { canHaveTailnet, findMissing } from "./lab-fixture";

export default function setUp(): void {
  process.env.GVFX_E2E_MISSING =
    findMissing() ?? (canHaveTailnet() ? "" : "the headscale and tailscale images are not available");
}
