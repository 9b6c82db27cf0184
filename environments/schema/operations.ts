/** Schemas of the operational settings: Terraform backend, alerts, legacy host and cutover thresholds. */
import * as z from "zod";
import { sshSchema } from "./cluster";
import {
  count,
  duration,
  dnsLabel,
  machineName,
  nonEmpty,
  urlOrSecret,
  portNumber,
  tailnetAddress,
  url,
  withExample,
} from "./fields";
import { hostName } from "./host";

export const terraformBackendSchema = z.discriminatedUnion("kind", [
  z.strictObject({
    /** Stores Terraform state in local files or HCP Terraform. */
    kind: z.literal("local"),
    /** Directory of the state files, which contain secrets (docs/guides/deploy.md#terraform-state). */
    folder: nonEmpty(".gvfx/state"),
  }),
  z.strictObject({
    kind: z.literal("hcp"),
    /** Host name of HCP Terraform or Terraform Enterprise. */
    hostname: hostName("app.terraform.io"),
    /** Organization of the workspaces. */
    organization: nonEmpty("example-org"),
    /** Project of the workspaces. */
    project: nonEmpty("tv-goldviewfx"),
    /** Workspaces are named `<prefix>-<stack>`. */
    workspacePrefix: dnsLabel("gvfx-production"),
  }),
]);

export const alertsSchema = z.strictObject({
  /** Webhook for alerts: HTTPS, or HTTP to a tailnet address. A URL with a key must be a `{ secret }`. */
  destination: urlOrSecret("ALERT_URL"),
  /** Payload format. If omitted, detected from the destination's host, or else `"json"`. */
  format: z.enum(["json", "slack", "discord", "telegram", "ntfy", "pagerduty"]).optional(),
  /** Dead man's switch for the guardian's heartbeat. If omitted, none. */
  deadManUrl: urlOrSecret("DEAD_MAN_URL").optional(),
  /** Period that the dead man's switch expects. The guardian sends two heartbeats per period. */
  deadManInterval: duration("60s"),
  /**
   * Time between reminders of a critical alert. Warnings repeat daily, unless this is longer.
   * @default "1h"
   */
  repeatInterval: duration("1h")
    .refine(
      ({ seconds }) => seconds >= 60,
      "must be at least 1m, or reminders would exceed the destination's rate limit",
    )
    .optional(),
});

const command = (example: string) => nonEmpty(example);

export const legacyHostSchema = z.strictObject({
  host: z.strictObject({
    /** The app node that also runs legacy. Omit it if legacy has its own machine. */
    node: machineName("server-1").optional(),
    /** Tailnet address of the legacy host. */
    tailnetAddress: tailnetAddress("100.64.0.31"),
    /** SSH login of the user who runs the app. */
    ssh: sshSchema,
  }),
  /** Port of legacy's `<key>`. */
  ports: z.strictObject({ frontend: portNumber(3000), api: portNumber(8787), rlService: portNumber(9101) }),
  /** The app's checkout, absolute or relative to the SSH user's home. Commands run there. */
  checkout: nonEmpty("/home/trader/tv-goldviewfx"),
  pidFiles: z.strictObject({
    /** PID file of the API, relative to the checkout. */
    api: nonEmpty(".pids/backend-api.pid"),
    /** PID file of the worker. */
    worker: nonEmpty(".pids/backend-jobs.pid"),
  }),
  commands: z.strictObject({
    /** Starts any stopped backend process. Used only without `startApi`. */
    start: command("scripts/daemonize-backend.sh start"),
    /** Starts only the worker. The default takes the worker's lease if the app's start script takes it. */
    startWorker: command("scripts/start-worker.sh"),
    /** Starts the frontend. */
    startFrontend: command("systemctl --user start gvfx-frontend"),
    /** Stops the frontend. The default requires `lsof`. */
    stopFrontend: command("systemctl --user stop gvfx-frontend"),
    /** Stops the worker. If omitted, its PID file's process gets SIGTERM. */
    stopWorker: command("systemctl --user stop gvfx-worker").optional(),
    /** Starts only the API. If unset, `start` starts the API, after `startWorker` has run. */
    startApi: command("systemctl --user start gvfx-api").optional(),
    /** Stops the API. If omitted, its PID file's process gets SIGTERM. */
    stopApi: command("systemctl --user stop gvfx-api").optional(),
    /** Prints an admin key for legacy's Convex as its last line. If it fails, the key of `npx convex dev` is used. */
    convexAdminKey: command("docker compose exec -T convex-backend ./generate_admin_key.sh").optional(),
  }),
  /** URL of legacy's Convex. */
  convexUrl: url("http://100.64.0.31:3210"),
  /**
   * Keys of legacy's env files whose values may differ on the platform. Any other difference fails the cutover's
   * preflight. If omitted, none.
   */
  acceptedDifferences: withExample(
    z.array(withExample(z.string().regex(/^[\w.-]+$/, "must be an environment key, without its value"), "TZ")),
    ["TZ"],
  ).optional(),
  /**
   * Retires the legacy host, and revokes its Consul token for the worker's lease. Requires a completed
   * `cutover.watch`.
   */
  retired: z.boolean(),
});

/**
 * Returns the schema of a rollback trigger: a `threshold`, a sliding `window` and the `minimumSamples` for a verdict.
 */
const rollbackTriggerSchema = (threshold: number) =>
  z.strictObject({
    /** The trigger's sliding window. */
    window: duration("5m"),
    /** Count or ratio above which the trigger fails. */
    threshold: withExample(z.number().nonnegative(), threshold),
    /** Samples needed in the window for the trigger to pass or fail. */
    minimumSamples: count(5),
    /** Verdict when too few samples contain data. */
    missingData: withExample(z.enum(["fail", "inconclusive"]), "inconclusive"),
  });

export const cutoverSchema = z.strictObject({
  /** How long the rollback triggers are monitored before legacy can be retired. */
  watch: duration("48h"),
  /** Requests that must all reach the new destination after a traffic switch. */
  trafficRequests: count(200),
  /** Highest accepted ratio of p95 latency to the baseline (`gvfx perf`). */
  perfAtMostRatio: withExample(z.number().positive(), 1.5),
  /** When a rollback trigger fires, `"advise"` only alerts; `"act"` also moves the worker and the traffic off Nomad. */
  guardianMode: withExample(z.enum(["advise", "act"]), "advise"),
  rollback: z.strictObject({
    /** Rollback trigger: signs of two workers. */
    duplicateIngestionRuns: rollbackTriggerSchema(1),
    /** Rollback trigger: failed Convex writes that remain unresolved. */
    unresolvedConvexWriteFailures: rollbackTriggerSchema(5),
    /** Rollback trigger: share of failed API probes through the gateway. */
    apiErrorRatio: rollbackTriggerSchema(0.05),
    /** Rollback trigger: share of failed RL service probes through the gateway. */
    rlErrorRatio: rollbackTriggerSchema(0.2),
  }),
});
