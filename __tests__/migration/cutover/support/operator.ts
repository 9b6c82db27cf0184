/** Runs `gvfx cutover` as an operator would, on doubles of the ledger and the external systems. */
import { Duration } from "../../../../contracts/units";
import type { MissingSafeguard } from "../../../../environments/safeguards";
import { cutoverCommand } from "../../../../migration/cutover/command";
import { buildCutoverSettings } from "../../../../migration/cutover/settings";
import { describeUnfinishedClaims } from "../../../../scripts/procedure/claims";
import { parsed } from "../../../command/support/parsed";
import { expectTranscript } from "../../../command/support/transcript";
import { environment } from "../../../jobs/support/example-environment";
import { claimsIn, MemoryKv } from "../../../procedure/support/memory-kv";
import { ClientsDouble } from "./clients-double";
import { MemoryLedger } from "./memory-ledger";

const env = { ...environment, cutover: { ...environment.cutover, watch: Duration.minutes(2) } };

export interface CommandOutput {
  readonly status: number;
  readonly out: string;
  readonly err: string;
}

export class Operator {
  readonly kv = new MemoryKv();
  /** Verdict of the data move's gate. */
  dataMove = "pass";
  /** The safeguards that the environment lacks. */
  lacking: MissingSafeguard[] = [];

  constructor(
    readonly clients = new ClientsDouble(),
    readonly ledger = new MemoryLedger(),
  ) {}

  /** @param args what follows `gvfx cutover` */
  async types(...args: readonly string[]): Promise<CommandOutput> {
    const [out, err]: string[][] = [[], []];
    const command = cutoverCommand(() => env, {
      variables: {},
      write: (text) => out.push(text),
      logError: (text) => err.push(text),
      now: () => new Date(this.clients.now),
      open: () => ({
        ledger: this.ledger,
        settings: buildCutoverSettings(env),
        dataMoveVerdict: () => Promise.resolve(this.dataMove),
        missingSafeguards: async () => this.lacking,
        claim: (direction) => claimsIn(this.kv).take(direction === "forward" ? "cutover" : "roll-back", "cutover"),
        listOtherProcedures: async () => describeUnfinishedClaims(await claimsIn(this.kv).all(), "gvfx", ["cutover"]),
        endClaim: () => claimsIn(this.kv).end("cutover"),
        clients: () => this.clients,
      }),
    });
    for (const sub of command.commands) sub.exitOverride().configureOutput({ writeErr: () => undefined });
    process.exitCode = undefined;
    await parsed(command, args, (text) => void err.push(text));
    const status = Number(process.exitCode ?? 0);
    process.exitCode = undefined;
    return { status, out: out.join("\n"), err: err.join("\n") };
  }

  /**
   * Runs the command and compares its output with the transcript.
   * @param scene "" for a successful run; other scenes show only the last step
   */
  async reads(scene: string, name: string, ...args: readonly string[]): Promise<CommandOutput> {
    const output = await this.types(name, ...args);
    const { out: written, err: errorOutput, status } = output;
    const steps = [
      [/^2> Steps of the [^]*\n(?=2> \d+\/\d+ )/gm, "2> …\n"],
      [/^2> Steps of the .*\n(2> {5}.*\n?)+/gm, "2> …\n"],
      [/(^ {2}[✓ ] [a-z].*\n)+/gm, "  …\n"],
    ] as const;
    expectTranscript(
      `cutover ${name}`,
      args,
      { written, errorOutput, status },
      [
        [/\bplan [0-9a-f]{12}\b/g, "plan ‹hash›"],
        [/\S*\/gvfx-cutover-\w+\//g, "‹folder›/"],
        ...(scene === "" ? [] : steps),
      ],
      scene,
    );
    return output;
  }
}
