/** Schema of the data move, which copies legacy's Convex data to the platform before the app's processes move. */
import * as z from "zod";
import { duration, nonEmpty, portNumber, size, url, withExample } from "./fields";

/** Returns the schema of a path that must stay inside the checkout, so that no file outside it is ever rewritten. */
const checkoutPathSchema = (example: string) =>
  withExample(
    z.string().regex(/^(?!\/)(?!.*(^|\/)\.\.(\/|$)).+$/, "must be a path inside the checkout, without .."),
    example,
  );

export const dataMoveSchema = z.strictObject({
  /**
   * Source of the app's Convex functions and schema, which a Convex export lacks. If omitted, a data move requires
   * `--app-source`.
   */
  app: z
    .discriminatedUnion("from", [
      z.strictObject({
        /** Kind of source. `"folder"` is not for real machines. */
        from: z.literal("repository"),
        /** Git URL of the app. */
        repository: nonEmpty("git@git.example.com:trading/tv-goldviewfx.git"),
        /** Full id of the commit that runs on the legacy host. */
        revision: withExample(
          z.string().regex(/^[0-9a-f]{40}$/, "must be a full commit id, 40 lower-case hex digits"),
          "16f2e8d2b00e7963fdeb675e231c44c0663cb754",
        ),
      }),
      /**
       * Reads the app's Convex functions from a folder of the platform's repository. Only for a sandbox, whose Convex test
       * double never runs them.
       */
      z.strictObject({
        from: z.literal("folder"),
        /** Directory in this repository. */
        folder: checkoutPathSchema("convex-app"),
      }),
    ])
    .optional(),
  /**
   * `CONVEX_URL` that legacy gets after the move. The legacy host must resolve it. A DNS name stays valid if
   * the data node changes.
   */
  convexUrl: url("http://gvfx-convex.service.consul:3210"),
  /** Files in the legacy checkout that may set `CONVEX_URL`, highest precedence first. */
  envFiles: withExample(z.array(checkoutPathSchema("backend/.env")).min(1), ["backend/.env", ".env.local"]),
  /** Free disk space that exports require, on both your computer and the legacy host. */
  room: size("20GiB"),
  /** Time for open orders to settle before legacy is stopped. */
  ordersWithin: duration("10m"),
  /** Time from SIGTERM to SIGKILL for legacy processes. At least `lease.stopGrace` plus 7s. */
  stopGrace: duration("40s"),
  /**
   * How long legacy's Convex must stay unchanged after the move stops legacy. This wait detects a forgotten process
   * that writes at least this often.
   */
  quietFor: duration("75s"),
  /** Time for the restarted worker to begin ingesting. */
  writesWithin: duration("5m"),
  /** Tables that must not become empty in the move. */
  criticalTables: withExample(
    z.array(withExample(z.string().regex(/^[a-zA-Z][a-zA-Z0-9_]*$/, "must be the name of a Convex table"), "trades")),
    ["trades", "model_artifacts"],
  ),
  /**
   * Archives Convex's `bingx_*` tables instead of importing them, which shortens the trading halt. Requires market data
   * in Postgres. If omitted, true if both legacy and the platform read market data from Postgres.
   */
  archiveMarketData: z.boolean().optional(),
  /**
   * Legacy's Postgres database. If omitted, the data move is refused while a `TIMESCALE_*` setting enables that
   * database.
   */
  timescale: z
    .strictObject({
      /** Host in legacy's `TIMESCALE_URL`. Host, port and database must match that URL. */
      host: nonEmpty("127.0.0.1"),
      /** Port in `TIMESCALE_URL`. */
      port: portNumber(5432),
      /** Database in `TIMESCALE_URL`. */
      database: nonEmpty("goldviewfx"),
      /** The app's `TIMESCALE_SCHEMA`. */
      schema: nonEmpty("public"),
    })
    .optional(),
});
