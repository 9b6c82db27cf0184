/** `gvfx init`: writes the environment file and its test. It changes no machine and overwrites no file. */
import { existsSync, lstatSync } from "node:fs";
import { Command, InvalidArgumentError, Option } from "commander";
import { findPlaceholders, hasClusterPlaceholders } from "../../../environments/placeholders";
import {
  validateLocalEnvironmentFile,
  localEnvironmentFileName,
  requireUnusedEnvironmentName,
} from "../../../environments/load";
import { findCredentialFields } from "../../../environments/credentials";
import { DEFAULT_ENVIRONMENT } from "../../../environments/output";
import { EnvironmentError } from "../../../environments/parse";
import { RUNS_IN_SOURCE_CHECKOUT, rejectCheckoutSubdirectory } from "../../../environments/source-root";
import type { Environment, EnvironmentFile } from "../../../environments/schema";
import { dnsLabel } from "../../../environments/schema/fields";
import { runAction } from "../../command/action";
import { UserError } from "../../command/errors";
import { applyCommandIoDefaults, type CommandIo, type ResolvedCommandIo } from "../../command/io";
import { findPrompt } from "../../command/confirm";
import { declareModes } from "../../command/modes";
import { readCredentials, omitCredentialVariables } from "../../systems/credentials";
import { replaceFile } from "../../systems/replace-file";
import { runScript } from "../../systems/ssh";
import { checkPrerequisites, type RunProgram } from "../preview/prerequisites";
import { discoverEnvironment, type DiscoverySources } from "./discover";
import { sshKeyscan } from "./host-keys";
import { computeMemoryLimitOverrides } from "./memory";
import { applyOverrides, parseOverride, type EnvironmentFieldOverride } from "./overrides";
import { describeProjectSetup } from "./project-setup";
import { InitQuestionnaire, INIT_QUESTIONS, type InitAnswers, type TerminalPrompt } from "./questions";
import { downloadText } from "./releases";
import { askForSafeguards } from "./safeguards";
import { hasSnapshotTest, writeSnapshotTest } from "./snapshot-test";
import { renderEnvironmentFileCode } from "./source";
import { formatNewEnvironmentSummary } from "./summary";
import { createTailscaleCli } from "./tailnet";

/** Timeout of each SSH script. The slowest one searches a home folder for the app's checkout. */
const SCRIPT_TIMEOUT_MS = 90_000;

export interface InitCommandDependencies extends CommandIo, Partial<DiscoverySources> {
  /** Asks the operator a question. @default a terminal prompt, if there is a terminal */
  readonly prompt?: TerminalPrompt;
  /** Runs a program, to check which prerequisites are installed. @default starts a real process */
  readonly run?: RunProgram;
}

interface InitOptions extends InitAnswers {
  readonly name: string;
  readonly acceptHostKeys?: boolean;
  readonly releases?: string;
  readonly set?: readonly EnvironmentFieldOverride[];
}

export function initCommand(dependencies: InitCommandDependencies = {}): Command {
  const command = declareModes(new Command("init"), "reads")
    .description("discover your machines and write the environment file and its test; changes no machine")
    .option("--name <name>", "the environment's name; the file is gvfx.<name>.ts", parseName, DEFAULT_ENVIRONMENT);
  for (const [flag, subject] of Object.values(INIT_QUESTIONS)) command.option(flag, subject);
  return command
    .addOption(new Option("--accept-host-keys", "trust the host keys without verifying them").conflicts("hostKeys"))
    .option("--releases <url>", "a mirror of releases.hashicorp.com, for checksums and archives", parseMirror)
    .option("--set <path=value>", "any other field, as JSON or text; null removes it; repeatable", parseOverride)
    .addHelpText(
      "after",
      `
A machine is [user@]name[:port], by its tailnet name or address. At a terminal, missing answers are prompted for.
It also asks for the off-site bucket, the dead man's switch and the exchange key's IP allowlist. --set answers these:
dataPlane.backup.s3.repository and .region, alerts.deadManUrl.secret=DEAD_MAN_URL and egress.addresses, or a reason in declined.
Needs Tailscale, and an SSH key for the machines. CONSUL_HTTP_TOKEN and NOMAD_TOKEN are used where ACLs are enabled.`,
    )
    .action((options: InitOptions) =>
      runAction(
        command,
        () => applyCommandIoDefaults(dependencies, false),
        (io) => init(options, io, dependencies),
        {},
      ),
    );
}

async function init(options: InitOptions, io: ResolvedCommandIo, dependencies: InitCommandDependencies): Promise<void> {
  const { name, set: overrides = [] } = options;
  const { variables } = io;
  const path = localEnvironmentFileName(name);
  rejectCheckoutSubdirectory();
  // Without answers, init adds only the test to an environment that exists.
  if (existsSync(path) && !hasSnapshotTest(name) && Object.keys(options).every((option) => option === "name")) {
    io.write([`Kept ${path}.`, ...writeSnapshotTest(name), ...describeProjectSetup()].join("\n"));
    return;
  }
  if (lstatSync(path, { throwIfNoEntry: false }))
    throw new UserError(
      `${path} exists, and init overwrites no file.\nFix: edit it, move it away, or choose another --name`,
    );
  requireUnusedEnvironmentName(name);

  const interview = new InitQuestionnaire(options, dependencies.prompt ?? findPrompt({}));
  const example = `environments/${name}.ts`;
  const notes =
    RUNS_IN_SOURCE_CHECKOUT && existsSync(example)
      ? [`It replaces ${example}. Copy any setting that you added there.`]
      : [];
  const { consulToken, consulCa } = readCredentials(variables, io.readFile);
  try {
    const { file: found, memoryMib } = await discoverEnvironment({
      tailscale: createTailscaleCli(omitCredentialVariables(variables)),
      keyScan: sshKeyscan,
      script: (target, script) =>
        runScript(target, script, {
          variables: omitCredentialVariables(variables),
          signal: AbortSignal.timeout(SCRIPT_TIMEOUT_MS),
        }),
      download: downloadText,
      ...dependencies,
      name,
      interview,
      overrides,
      variables: { ...variables, CONSUL_HTTP_TOKEN: consulToken },
      acceptHostKeys: options.acceptHostKeys === true,
      releases: options.releases,
      consulCa,
      say: io.say,
      note: (text) => void notes.push(text),
    });
    // When gvfx runs as an installed package, keep the image lock file in the operator's project, where it is not
    // deleted with node_modules.
    const images = RUNS_IN_SOURCE_CHECKOUT ? found.images : { ...found.images, lockFile: "images.lock.json" };
    const build = (changes: readonly EnvironmentFieldOverride[]): EnvironmentFile =>
      applyOverrides({ ...found, images }, changes);
    const answers = [
      ...overrides,
      ...(await askForSafeguards(build(overrides), interview, (text) => notes.push(text))),
    ];
    const limits = computeMemoryLimitOverrides(validate(name, build(answers)), memoryMib);
    const file = build([...limits, ...answers]);
    const environment = validate(name, file);
    const source = renderEnvironmentFileCode(
      file,
      `${RUNS_IN_SOURCE_CHECKOUT ? "." : "tv-goldviewfx-platform"}/environments/schema`,
    );
    replaceFile(path, source, { exclusive: true });
    const project = [...writeSnapshotTest(name), ...describeProjectSetup()];
    const { checks } = await checkPrerequisites(environment, variables, dependencies.run);
    io.write(formatNewEnvironmentSummary(path, project, environment, notes, checks, variables));
  } catch (error) {
    const flags = interview.typedFlags();
    if (flags) io.logError(`To repeat without these questions, add: ${flags}\n`);
    throw error;
  }
}

/** Validates the new environment file with the same checks that every later command applies. */
function validate(name: string, file: EnvironmentFile): Environment {
  const refuse = (lines: readonly string[]): never => {
    throw new UserError(
      `The environment is not valid, so nothing was written:\n${lines.map((line) => `  ${line}`).join("\n")}\n` +
        "Fix: correct the answer, or give the field with --set PATH=VALUE",
      { problems: lines },
    );
  };
  try {
    const environment = validateLocalEnvironmentFile(name, file);
    const exposed = findCredentialFields(environment);
    if (exposed.length > 0) refuse(exposed.map((path) => `${path}: has a URL with a key, which would be committed`));
    const left = findPlaceholders(environment);
    if (hasClusterPlaceholders(left)) refuse(left.map(({ path }) => `${path}: is a value of the shipped example`));
    return environment;
  } catch (error) {
    if (!(error instanceof EnvironmentError)) throw error;
    return refuse(error.findings.map(({ path, message }) => `${path}: ${message}`));
  }
}

function parseName(text: string): string {
  const { error } = dnsLabel("").safeParse(text);
  if (error) throw new InvalidArgumentError(`${error.issues[0].message}.`);
  return text;
}

function parseMirror(text: string): string {
  // Reject a URL with credentials or a query string, which may be secret: the URL is written into the committed
  // environment file.
  if (!/^https?:\/\/[^@?#]+$/.test(text) || !URL.canParse(text))
    throw new InvalidArgumentError("must be an http or https URL without credentials or a query.");
  return text.replace(/\/+$/, "");
}
