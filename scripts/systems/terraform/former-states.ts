/** Re-export for backward compatibility: main.ts imported this path from commit 4f862bd to release 1.1.0. */
export { requireExistingState } from "../../../constructs/state/former-states";
