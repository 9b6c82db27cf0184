/** @deprecated Import from constructs/metrics/queries.ts. */
export * from "./queries";
