/** Minimal Convex schema that `gvfx data move` deploys in the lab. Rows may have any shape. */
import * as server from "convex/server";
import { v } from "convex/values";

export default server.defineSchema(
  { ingestion_runs: server.defineTable(v.any()).index("by_started_at", ["started_at"]) },
  { schemaValidation: false },
);
