/** `gvfx lab load`: sends requests at a constant rate, and counts their results. */
import { Option, type Command } from "commander";
import { Duration } from "../../../contracts/units";
import type { Environment } from "../../../environments/schema";
import { createCommandActionFactory } from "../../../scripts/systems/command-context";
import type { CommandIo } from "../../../scripts/command/io";
import { parseRatio } from "../options";
import { parsePositiveNumber } from "../options";
import { EXIT_CODE } from "../../../scripts/command/exit-codes";
import { declareModes } from "../../../scripts/command/modes";
import { startLoadTest } from "./generator";
import { formatLoadTestResult } from "./tally";

interface LoadFlags {
  readonly url: string;
  readonly rate: number;
  readonly seconds: number;
  readonly post: number;
  readonly postPath: string;
  readonly read: readonly string[];
  readonly token?: string;
}

/** Registers `gvfx lab load`, a hidden command for deploy tests. It exits with 1 if any request failed. */
export function registerLoadCommand(lab: Command, environment: () => Environment, io: CommandIo = {}): void {
  declareModes(lab.command("load", { hidden: true }), "writes", { "--post-path": "--post" })
    .description("send requests at a constant rate, without retries, and count failures")
    .requiredOption("--url <url>", "the service's URL, for example http://127.0.0.1:18787")
    .addOption(new Option("--rate <n>", "requests per second").argParser(parsePositiveNumber).default(200))
    .addOption(new Option("--seconds <n>", "duration").argParser(parsePositiveNumber).default(30))
    .addOption(new Option("--post <share>", "share of POSTs, for example 30%").argParser(parseRatio).default(0, "0%"))
    .option("--post-path <path>", "path for POST requests", "/")
    .option("--read <path...>", "paths for GET requests, used in turn", ["/health"])
    .option("--token <token>", "Bearer token")
    .option("--json", "print the result as JSON", false)
    .action(
      createCommandActionFactory(environment, io, { interrupt: {} })(
        async ({ printResult, signal }, flags: LoadFlags) => {
          const { done } = startLoadTest({
            url: flags.url,
            rate: flags.rate,
            duration: Duration.ms(Math.round(flags.seconds * 1_000)),
            reads: flags.read,
            ...(flags.post > 0
              ? { write: { path: flags.postPath, body: (id) => ({ request: id }), share: flags.post } }
              : {}),
            token: flags.token,
            signal,
          });
          const result = await done;
          printResult(result, () => formatLoadTestResult(result));
          return result.failed > 0 || result.sent === 0 ? EXIT_CODE.failed : EXIT_CODE.ok;
        },
      ),
    );
}
