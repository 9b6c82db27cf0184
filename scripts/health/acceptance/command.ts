/** `gvfx smoke`, `sections` and `perf`: whether a side works, whether the sections are as the switch says, and how fast it answers. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { Command, Option } from "commander";
import type { Environment } from "../../../environments/schema";
import { gvfxFor } from "../../command/invocation";
import { parseJson } from "../../command/json";
import { SIDES, type Side } from "../../systems/sides";
import type { Connection } from "../../systems/connection";
import { sectionsOptions, smokeOptions } from "./options";
import { performer, type AcceptanceDependencies } from "./perform";
import { runAcceptance, type AcceptanceCheck } from "./result";
import { baselineSchema, compared, measure, SHAPE, type Baseline, type Workload } from "./perf";
import { sectionChecks, type SectionsExpected } from "./sections";
import { smokeChecks } from "./smoke";
import { perfWorkloads } from "./workloads";

export interface ChecksDependencies extends AcceptanceDependencies {
  /** @default the environment's */
  readonly smoke?: (connection: Connection, side: Side, signal: AbortSignal) => Promise<AcceptanceCheck[]>;
  /** @default the environment's */
  readonly sections?: (connection: Connection, expected: SectionsExpected) => Promise<AcceptanceCheck[]>;
  /** @default the environment's */
  readonly workloads?: (connection: Connection, side: Side) => Promise<Workload[]>;
  /** File of the baseline. @default .gvfx/<environment>/perf-baseline.json */
  readonly baseline?: (env: Environment) => string;
}

export function acceptanceCommands(environment: () => Environment, io: ChecksDependencies = {}): Command[] {
  const {
    smoke = async (connection, side, signal) => smokeChecks(await smokeOptions(connection, side, signal)),
    sections = async (connection, expected) => sectionChecks(await sectionsOptions(connection, expected)),
  } = io;
  const { workloads = perfWorkloads, baseline: baselineFile = (env) => join(".gvfx", env.name, "perf-baseline.json") } =
    io;
  const perform = performer(environment, io);
  return [
    new Command("smoke")
      .description(
        "whether a side works: what API and frontend answer, in which form, and rows that are young and get younger",
      )
      .addOption(
        new Option("--side <side>", "which; for nomad the gateways are asked for it, wherever users are sent")
          .choices(SIDES)
          .default("nomad"),
      )
      .option("--json", "print the result as JSON", false)
      .addHelpText("after", HELP)
      .action(
        perform("smoke", async ({ connection, signal }, { side }: { readonly side: Side }) => ({
          checks: await runAcceptance(await smoke(connection, side, signal), signal),
        })),
      ),
    new Command("sections")
      .description("whether the Gold and Crypto sections are as the switch says, with the pairs of the market catalog")
      .addOption(new Option("--expect <state>", "how they must be").choices(["open", "closed"]).default("open"))
      .option("--json", "print the result as JSON", false)
      .addHelpText("after", HELP)
      .action(
        perform("sections", async ({ connection, signal }, { expect }: { readonly expect: SectionsExpected }) => ({
          checks: await runAcceptance(await sections(connection, expect), signal),
        })),
      ),
    new Command("perf")
      .description("how fast a side answers, as a ratio to a baseline that was recorded before, on legacy say")
      .addOption(new Option("--side <side>", "which").choices(SIDES).default("nomad"))
      .option("--record", "keep what is measured as the baseline", false)
      .option("--json", "print the result as JSON", false)
      .addHelpText("after", HELP)
      .action(
        perform("perf", async (task, { side, record }: { readonly side: Side; readonly record: boolean }) => {
          const { env, connection, say, signal, now } = task;
          const file = baselineFile(env);
          const known = record ? undefined : readBaseline(file);
          const asked = await workloads(connection, side);
          const measured = await measure(asked, SHAPE, { now: () => performance.now(), signal, say });
          const own: Baseline = {
            version: 1,
            environment: env.name,
            side,
            at: now().toISOString(),
            shape: SHAPE,
            workloads: measured,
          };
          if (record) {
            mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
            writeFileSync(file, `${JSON.stringify(own, null, 2)}\n`);
            say(`baseline: ${file}`);
          }
          return compared(
            asked,
            measured,
            record ? own : known,
            env.cutover.perfAtMostRatio,
            `record one: ${gvfxFor(env.name)} perf --side legacy --record`,
          );
        }),
      ),
  ];
}

/** Undefined when there is none. @throws Error when it cannot be read: a comparison with something else would prove nothing */
function readBaseline(file: string): Baseline | undefined {
  if (!existsSync(file)) return undefined;
  const read = baselineSchema.safeParse(parseJson(readFileSync(file, "utf8")));
  if (!read.success)
    throw new Error(
      `${file} holds no baseline that this version knows; record it anew: gvfx perf --side legacy --record`,
    );
  return read.data;
}

const HELP = `
Reads API_TOKEN, by default from the secret store: by NOMAD_TOKEN (the cutover operator's suffices), or with Vault by
VAULT_TOKEN. Reads for whether a worker runs CONSUL_HTTP_TOKEN and CONSUL_CACERT. The lab
(GVFX_ENV=lab) needs none. Only reads. Writes a report below .gvfx/<environment>/acceptance.
Exit status: 0 when all passed, 1 when any failed, 3 when none failed but some are inconclusive, 2 when it could not be
asked, 130 when interrupted.`;
