/** @deprecated Use dashboard.ts. */
export { defineDashboard as screen } from "./dashboard";
