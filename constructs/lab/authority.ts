/** @deprecated Use ca.ts. */
export { LabCa as LabAuthority } from "./ca";
