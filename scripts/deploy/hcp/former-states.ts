/**
 * Compatibility re-export of `requireExistingState`. The main.ts of platform release 6530c7e imports this module, and
 * an operator may still use a copy of that main.ts.
 */
import { requireExistingState } from "../../../constructs/state/former-states";

/** @deprecated Use `requireExistingState` of constructs/state/former-states. */
export const mustNotBeginEmpty: typeof requireExistingState = requireExistingState;
