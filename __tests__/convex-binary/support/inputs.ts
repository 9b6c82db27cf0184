/** The Convex binary and the app's checkout, which the tests and benchmarks in this folder take from the environment. */
import { existsSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { isInstalled } from "../../data/backup/support/minio-server";
import { postgresMissing } from "../../data/backup/support/postgres-server";

const readPath = (name: string) => (process.env[name] ? resolve(process.env.INIT_CWD ?? ".", process.env[name]) : "");
export const BINARY = readPath("GVFX_CONVEX_BINARY");
export const APP = readPath("GVFX_APP_SOURCE");

/** Jest's global setup. Reports every missing input before anything starts. */
export default function requireInputs(): void {
  const problems = [
    !(existsSync(BINARY) && statSync(BINARY).isFile() && isInstalled(BINARY)) &&
      `GVFX_CONVEX_BINARY ("${BINARY}") cannot be run. Fix: set it to the path of an executable convex-local-backend`,
    !(APP && existsSync(join(APP, "convex/schema.ts"))) &&
      `GVFX_APP_SOURCE ("${APP}") has no convex/schema.ts. Fix: set it to a checkout of the app`,
    postgresMissing() &&
      `Postgres cannot run: ${postgresMissing()}. Fix: install its server programs, and add them to PATH`,
    ...["minio", "mc"].map(
      (name) => !isInstalled(name) && `${name} is not on PATH. Fix: install MinIO's server and client`,
    ),
  ].filter(Boolean);
  if (problems.length > 0) throw new Error(["Nothing was run.", ...problems].join("\n"));
}
