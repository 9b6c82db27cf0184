/**
 * Re-export for backward compatibility: versions of main.ts from commit 4f862bd through release 1.1.0 import this file.
 */
export { requireExistingState } from "../../../constructs/state/former-states";
