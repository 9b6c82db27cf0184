/** @deprecated Use `LabCa` from constructs/lab/ca.ts. */
export { LabCa as LabAuthority } from "./ca";
