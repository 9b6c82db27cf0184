/** Compatibility module: the main.ts of releases 4f862bd to 1.1.0 imports it. */
export { requireExistingState } from "../../../constructs/state/former-states";
