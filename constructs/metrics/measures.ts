/** @deprecated Use queries.ts. */
export * from "./queries";
