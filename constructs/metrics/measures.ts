/** @deprecated Import from constructs/metrics/queries.ts. */
export * from "./queries";
/** @deprecated Import from constructs/metrics/queries.ts. */
export {
  ACTIVE_WORKER_QUERY as WORKER_RUNS,
  listExporterSqlQueries as questions,
  OUTAGES_QUERY as OUTAGES,
} from "./queries";
