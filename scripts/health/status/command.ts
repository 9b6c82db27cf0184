/** `gvfx status`: reports an environment's health, with a fix for each problem. */
import { setTimeout as pause } from "node:timers/promises";
import { Command, Option } from "commander";
import { Duration } from "../../../contracts/units";
import { findOpenPlaintextRpcChoice } from "../../../environments/safeguards";
import type { Environment } from "../../../environments/schema";
import { createCommandActionFactory } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { formatJson } from "../../command/json";
import { EXIT_CODE } from "../../command/exit-codes";
import { parseDuration } from "../../command/options";
import { declareModes } from "../../command/modes";
import type { Connection } from "../../systems/connection";
import { NomadApi } from "../../systems/nomad/api";
import { readNomadHistory, type NomadHistory } from "../../systems/nomad/history";
import { formatRecentOomKills } from "../../systems/nomad/oom-kills";
import { listEvents } from "../history/events";
import { formatEventHistory } from "../history/format-events";
import { readAlertHistory } from "../history/alerts";
import { formatProceduresInProgressSection } from "./claims";
import { formatMarketDataSection } from "./market-data";
import { formatOpenAlertsSection } from "./pages";
import { formatPositionsSection } from "./positions";
import { formatReleaseSection } from "./release";
import { collectPlatformStatus } from "./status";
import type { PlatformStatus } from "./platform-status";
import { formatStorageSection } from "./storage";
import {
  formatWorkerCountAlarm,
  formatClusterSection,
  formatJobsSection,
  formatFreshnessAndExpiry,
  formatDisasterRecoverySection,
  formatHealthVerdict,
} from "./format-status";
import { formatTradingAgentSection, formatTradingHalt } from "./trading";
import { formatUntrustedVersions } from "./versions";
import { clearScreen } from "../../command/output";

/** Pause between refreshes with `--watch`. Collecting the status takes one to two seconds. */
const WATCH_INTERVAL = Duration.seconds(5);

export interface StatusDependencies extends CommandIo {
  /** Whether `--watch` clears the terminal before each refresh. @default true on a terminal */
  readonly terminal?: boolean;
  /** Collects the current status. @default queries the real environment */
  readonly readStatus?: (connection: Connection) => Promise<PlatformStatus>;
  /** Reads Nomad's history for `--since`. @default queries the real environment */
  readonly readHistory?: (connection: Connection) => Promise<NomadHistory>;
  /** Reads the alert history for `--since`. @default readAlertHistory */
  readonly readAlerts?: typeof readAlertHistory;
}

export function statusCommand(environment: () => Environment, io: StatusDependencies = {}): Command {
  const { terminal = process.stdout.isTTY, readStatus = collectPlatformStatus } = io;
  const { readHistory: past = (connection: Connection) => readNomadHistory(new NomadApi(connection.nomad("reader"))) } =
    io;
  const { readAlerts = readAlertHistory } = io;
  return declareModes(new Command("status"), {
    "--since [--json]": "reads",
    "[--watch --json]": "reads",
  })
    .description(
      "check the platform's health (quorum, running commit, jobs, worker, agent, positions, trading halt, claims, open pages, feeds, market data, backups, disks, recovery kit, certificates) and print a fix for each problem",
    )
    .option("--watch", "refresh until Ctrl-C", false)
    .addOption(
      new Option(
        "--since <time>",
        "list the events of this period instead, for example 6h; Nomad keeps three days",
      ).argParser(parseDuration),
    )
    .option("--json", "print the result as JSON", false)
    .addHelpText(
      "after",
      `
Read-only.
Jobs, open pages, market data, backups, rehearsals and disk space need NOMAD_TOKEN (the reader token is enough).
The worker lease and claims need CONSUL_HTTP_TOKEN (the cutover operator's).
Feed ages need a token that reads secrets: the operator's NOMAD_TOKEN or, with Vault, VAULT_TOKEN.
Detecting a worker without the lease needs SSH to the legacy host, until legacy.retired is set.
Nomad and Consul tokens that are not set come from a local Terraform state.
Consul's quorum is checked by its leader; the health of each server needs a token with operator:read.
A missing or stale recovery kit and an untrusted Nomad or Consul version are warnings, and do not change the exit status.
Exit status: 0 when healthy (or with --since), 1 when unhealthy or a page is open, even a silenced one, 3 when no problem was found but something could not be checked.`,
    )
    .action(
      createCommandActionFactory(environment, io, { interrupt: {} })(
        async (
          { env, connection, write, json, signal },
          { watch, since: length }: { readonly watch: boolean; readonly since?: Duration },
        ) => {
          if (length) {
            const now = new Date();
            const since = new Date(now.getTime() - length.milliseconds);
            const [byNomad, others] = await Promise.all([
              past(connection),
              readAlerts(connection, since.getTime(), now.getTime()),
            ]);
            const found = [...listEvents(byNomad, since.getTime(), now.getTime()), ...others.events].sort(
              (a, b) => a.at - b.at,
            );
            write(
              json
                ? formatJson({ since, now, events: found, missing: others.missing })
                : formatEventHistory(env, found, since, now, others.missing),
            );
            return EXIT_CODE.ok;
          }
          for (;;) {
            const status = await readStatus(connection);
            if (watch && terminal) clearScreen();
            write(json ? formatJson(status) : formatPlatformStatus(status));
            const rpc = findOpenPlaintextRpcChoice(env);
            if (rpc && !json) write(`\nWarning: ${rpc.what}.\nFix: ${rpc.fix}`);
            if (watch) await pause(WATCH_INTERVAL.milliseconds, undefined, { signal }).catch(() => undefined);
            if (watch && !signal.aborted) continue;
            return status.problems.length > 0
              ? EXIT_CODE.failed
              : status.unchecked.length > 0
                ? EXIT_CODE.inconclusive
                : EXIT_CODE.ok;
          }
        },
      ),
    );
}

export function formatPlatformStatus(status: PlatformStatus): string {
  const { environment, at, jobs, ages, ends, problems, unchecked, vaultName } = status;
  const allocations = "value" in status.nomad ? status.nomad.value.jobs.flatMap((job) => job.allocations) : [];
  const kills = formatRecentOomKills(allocations, at);
  return [
    ...formatWorkerCountAlarm(status),
    ...formatTradingHalt(status.trading),
    `${environment}, ${at.toISOString().slice(0, 19).replace("T", " ")} UTC`,
    "",
    ...formatClusterSection(status, vaultName),
    ...formatReleaseSection(status.release),
    ...formatTradingAgentSection(status.agent),
    ...formatPositionsSection(status.positions, at),
    ...formatMarketDataSection(status.marketData),
    ...formatProceduresInProgressSection(status.claims),
    ...formatJobsSection(jobs),
    ...(kills.length === 0 ? [] : ["", ...kills]),
    ...formatDisasterRecoverySection(status.continuousBackup, status.kit),
    ...formatStorageSection(status.storage, at),
    ...formatFreshnessAndExpiry(ages, ends, at),
    ...formatOpenAlertsSection(status),
    ...(status.imageAdvisory ? ["", status.imageAdvisory] : []),
    ...formatUntrustedVersions(status.untrustedVersions),
    ...(unchecked.length === 0
      ? []
      : ["", "Not checked", ...unchecked.map((why) => `  ${why.replaceAll("\n", "\n    ")}`)]),
    "",
    ...(problems.length === 0 && unchecked.length > 0
      ? ["Inconclusive: no problem was found, but not everything could be checked."]
      : formatHealthVerdict(problems, status.kit)),
  ].join("\n");
}
