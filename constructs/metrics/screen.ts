/** @deprecated Use `defineDashboard` from constructs/metrics/dashboard.ts. */
export { defineDashboard as screen } from "./dashboard";
export type * from "../../contracts/dashboard";
