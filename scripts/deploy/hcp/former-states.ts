/**
 * Compatibility module: the main.ts of release 6530c7e imports it, and an operator may still have a copy of that file.
 */
import { requireExistingState } from "../../../constructs/state/former-states";

/** @deprecated Use `requireExistingState` of constructs/state/former-states. */
export const mustNotBeginEmpty: typeof requireExistingState = requireExistingState;
