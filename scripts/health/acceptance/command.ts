/**
 * `gvfx smoke`, `sections` and `perf`: check that the app works on the legacy host or on Nomad, that its Gold and
 * Crypto sections are open or closed as configured, and how fast it responds.
 */
import { existsSync, readFileSync } from "node:fs";
import { Command, Option } from "commander";
import type { Environment } from "../../../environments/schema";
import { UserError } from "../../command/errors";
import { gvfxInvocation } from "../../command/invocation";
import { parseJson } from "../../command/json";
import { declareModes } from "../../command/modes";
import { replaceFile } from "../../systems/replace-file";
import { CUTOVER_SIDES, type CutoverSide } from "../../systems/sides";
import type { Connection } from "../../systems/connection";
import { resolveGoldAndCryptoCheckOptions, resolveSmokeOptions } from "./options";
import { createAcceptanceTestActionFactory, type AcceptanceDependencies } from "./action";
import { runAcceptanceChecks, type AcceptanceCheck } from "./result";
import {
  latencyBaselineSchema,
  compareWithBaseline,
  measureWorkloadLatencies,
  perfBaselinePath,
  DEFAULT_LOAD_TEST_SETTINGS,
  type LatencyBaseline,
  type LatencyTestWorkload,
} from "./perf";
import { createGoldAndCryptoPageChecks, type ExpectedGoldAndCryptoPageState } from "./sections";
import { smokeChecks } from "./smoke";
import { perfWorkloads } from "./workloads";

interface AcceptanceCommandDependencies extends AcceptanceDependencies {
  /** Builds the checks of `gvfx smoke`. @default checks against the real environment */
  readonly smoke?: (connection: Connection, side: CutoverSide, signal: AbortSignal) => Promise<AcceptanceCheck[]>;
  /** Builds the checks of `gvfx sections`. @default checks against the real environment */
  readonly sections?: (connection: Connection, expected: ExpectedGoldAndCryptoPageState) => Promise<AcceptanceCheck[]>;
  /** Builds the workloads of `gvfx perf`. @default perfWorkloads */
  readonly workloads?: (connection: Connection, side: CutoverSide) => Promise<LatencyTestWorkload[]>;
  /** Returns the path of the performance baseline. @default .gvfx/<environment>/perf-baseline.json */
  readonly baseline?: (env: Environment) => string;
}

export function acceptanceCommands(environment: () => Environment, io: AcceptanceCommandDependencies = {}): Command[] {
  const {
    smoke = async (connection, side, signal) => smokeChecks(await resolveSmokeOptions(connection, side, signal)),
    sections = async (connection, expected) =>
      createGoldAndCryptoPageChecks(await resolveGoldAndCryptoCheckOptions(connection, expected)),
  } = io;
  const { workloads = perfWorkloads, baseline: baselineFile = perfBaselinePath } = io;
  const perform = createAcceptanceTestActionFactory(environment, io);
  return [
    declareModes(new Command("smoke"), "reads")
      .description("check a side's API and frontend responses, and that new rows arrive")
      .addOption(
        new Option(
          "--side <side>",
          "side to check; nomad is reached through the gateways, even while users go to legacy",
        )
          .choices(CUTOVER_SIDES)
          .default("nomad"),
      )
      .option("--json", "print the result as JSON", false)
      .addHelpText("after", HELP)
      .action(
        perform("smoke", async ({ connection, signal }, { side }: { readonly side: CutoverSide }) => ({
          checks: await runAcceptanceChecks(await smoke(connection, side, signal), signal),
        })),
      ),
    declareModes(new Command("sections"), "reads")
      .description("check that the Gold and Crypto sections match the switch and the market catalog")
      .addOption(new Option("--expect <state>", "expected state").choices(["open", "closed"]).default("open"))
      .option("--json", "print the result as JSON", false)
      .addHelpText("after", HELP)
      .action(
        perform(
          "sections",
          async ({ connection, signal }, { expect }: { readonly expect: ExpectedGoldAndCryptoPageState }) => ({
            checks: await runAcceptanceChecks(await sections(connection, expect), signal),
          }),
        ),
      ),
    declareModes(new Command("perf"), "reads")
      .description("measure a side's latency against a recorded baseline, such as legacy's")
      .addOption(new Option("--side <side>", "side to measure").choices(CUTOVER_SIDES).default("nomad"))
      .option("--record", "save the result as the baseline", false)
      .option("--json", "print the result as JSON", false)
      .addHelpText("after", HELP)
      .action(
        perform("perf", async (task, { side, record }: { readonly side: CutoverSide; readonly record: boolean }) => {
          const { env, connection, say, signal, now } = task;
          const file = baselineFile(env);
          if (record && side !== "legacy") refuseToReplaceLegacyBaseline(file);
          const known = record ? undefined : readBaseline(file);
          const selectedWorkloads = await workloads(connection, side);
          const measured = await measureWorkloadLatencies(selectedWorkloads, DEFAULT_LOAD_TEST_SETTINGS, {
            now: () => performance.now(),
            signal,
            say,
          });
          const own: LatencyBaseline = {
            version: 1,
            environment: env.name,
            side,
            at: now().toISOString(),
            shape: DEFAULT_LOAD_TEST_SETTINGS,
            workloads: measured,
          };
          if (record && measured.some(({ failed }) => failed > 0)) say("requests failed, so no baseline is recorded");
          else if (record) {
            replaceFile(file, `${JSON.stringify(own, null, 2)}\n`, { secret: true });
            say(`baseline: ${file}`);
          }
          return compareWithBaseline(
            selectedWorkloads,
            measured,
            record ? own : known,
            env.cutover.perfAtMostRatio,
            `record one: ${gvfxInvocation(env.name)} perf --side legacy --record`,
          );
        }),
      ),
  ];
}

function refuseToReplaceLegacyBaseline(file: string): void {
  if (
    existsSync(file) &&
    latencyBaselineSchema.safeParse(parseJson(readFileSync(file, "utf8"))).data?.side === "legacy"
  )
    throw new UserError(
      `${file} is legacy's baseline, which cannot be recorded again after the cutover, so it was not replaced with Nomad's.\n` +
        "Fix: add --side legacy; or, to compare with Nomad from now on, move that file away",
    );
}

/**
 * Reads the performance baseline, or returns undefined if the file does not exist.
 * @throws Error if the file is invalid, because a comparison with it would prove nothing
 */
function readBaseline(file: string): LatencyBaseline | undefined {
  if (!existsSync(file)) return undefined;
  const read = latencyBaselineSchema.safeParse(parseJson(readFileSync(file, "utf8")));
  if (!read.success)
    throw new Error(`${file} is not a baseline that this version can read.\nFix: gvfx perf --side legacy --record`);
  return read.data;
}

const HELP = `
Read-only. API_TOKEN defaults to the secret store's, read with NOMAD_TOKEN (the cutover operator's is enough) or, with
Vault, VAULT_TOKEN. The worker check needs CONSUL_HTTP_TOKEN and CONSUL_CACERT, and SSH access to the legacy host
until it is retired.
Writes a report to .gvfx/<environment>/acceptance.
Exit status: 0 all passed, 1 any failed, 2 error, 3 inconclusive, 130 interrupted.`;
