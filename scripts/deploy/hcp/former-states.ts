/** Imported by the main.ts of release 6530c7e, of which an operator may have a copy. */
import { requireExistingState } from "../../systems/terraform/former-states";

/** @deprecated Use `requireExistingState` of scripts/systems/terraform/former-states. */
export const mustNotBeginEmpty: typeof requireExistingState = requireExistingState;
