/** `gvfx data export`, `import`, `close-runs` and `admin-key`: a running Convex and files. */
import { resolve } from "node:path";
import { Command, Option } from "commander";
import type { Environment } from "../../../environments/schema";
import { createActionFactory, type CommandContext } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { UserError } from "../../command/errors";
import { EXIT } from "../../command/exit-codes";
import { withClaim, yesOption } from "../../procedure/open-claims";
import type { Connection } from "../../systems/connection";
import { SIDES, type Side } from "../../systems/sides";
import { validateSnapshot } from "../snapshot/validate";
import { secretStoreName } from "../../systems/secret-store";
import { adminKeyStore, type AdminKeyStore } from "../../systems/convex/admin-key-store";
import { validateFileAgainst } from "./against-file";
import { ConvexFailure } from "../../systems/convex/api";
import { convexAccess } from "../../systems/convex/access";
import { explain } from "./explain";
import { exportSnapshot } from "./export";
import { importByCli, importSnapshot, type TargetContents } from "../../systems/convex/import";
import { CLOSED_SUMMARY, closeRunningRuns, type ClosedRuns } from "./runs";
import { dataFolder, openSide, type ConvexDependencies } from "./sides";
import { textAgainst, textContents, textProblems, textSnapshot } from "./text";

export interface ConvexCommandDependencies extends CommandIo, Pick<ConvexDependencies, "access"> {
  /** @default the secret store's */
  readonly keys?: (connection: Connection) => AdminKeyStore;
}

interface ExportFlags {
  readonly from: Side;
  readonly out?: string;
  readonly withoutFiles: boolean;
}

interface AdminKeyFlags {
  readonly side: Side;
  readonly store: boolean;
  readonly show: boolean;
}

interface ImportFlags {
  readonly to: Side;
  readonly replaceEverything: boolean;
  readonly withoutFiles: boolean;
  readonly acceptMixedNumbers: boolean;
  readonly leaveRuns: boolean;
  readonly byCli: boolean;
  readonly yes: boolean;
}

export function convexCommands(environment: () => Environment, io: ConvexCommandDependencies = {}): Command[] {
  const { keys = adminKeyStore, access: open = convexAccess } = io;
  const run = createActionFactory(environment, io, {
    explain,
    interrupt: { result: "Interrupted. Run the same command again: it resumes where that is possible." },
  });
  const convexOf = ({ signal, say }: CommandContext): ConvexDependencies => ({ signal, say, access: io.access });
  const side = (flags: string, description: string): Option =>
    new Option(flags, description).choices(SIDES).makeOptionMandatory();

  const exportCommand = new Command("export")
    .description(
      "export a running Convex to a snapshot file, with its stored files, by the real convex CLI, and check the file",
    )
    .addOption(side("--from <side>", "whose Convex"))
    .option(
      "--out <file>",
      "the file to write; it must not exist (default: .gvfx/<environment>/data/snapshots/<side>-<time>.zip)",
    )
    .option("--without-files", "leave the stored files out; such a snapshot cannot restore all data", false)
    .option("--json", "print the result as JSON", false)
    .addHelpText(
      "after",
      `${CREDENTIALS}\n\nExit status: 0 when the file is sound, 1 when it is not, 2 when it could not be exported, 130 when interrupted.`,
    )
    .action(
      run(async (task, { from, out, withoutFiles }: ExportFlags) => {
        const { env, connection, progress, signal, now, printResult } = task;
        const { instance, cli } = await openSide(connection, from, convexOf(task));
        await instance.version();
        const time = now()
          .toISOString()
          .replace(/[-:]|\.\d+/g, "");
        const file = resolve(out ?? dataFolder(env, "snapshots", `${from}-${time}.zip`));
        await exportSnapshot(instance, cli, file, { includeFiles: !withoutFiles, progress, signal });
        const report = await validateSnapshot(file, { progress, signal, filesRequired: !withoutFiles });
        const { problems } = report;
        printResult(
          { environment: env.name, side: from, ...report },
          () =>
            `${textSnapshot(report)}${problems.length > 0 ? `\nThe file was written, but is not sound:\n${textProblems(problems)}` : ""}`,
        );
        return problems.length > 0 ? EXIT.failed : EXIT.ok;
      }),
    );

  const importCommand = new Command("import")
    .description(
      "replace everything in a running Convex by a snapshot file that was checked first, close the runs that it left running, and compare",
    )
    .argument("<file>", "the snapshot")
    .addOption(side("--to <side>", "whose Convex"))
    .option(
      "--replace-everything",
      "you state that everything in the target may be lost; without this option a target that is not empty is refused",
      false,
    )
    .option("--without-files", "take a snapshot that was exported without stored files", false)
    .option(
      "--accept-mixed-numbers",
      "you state that the app itself writes both int64 and fractions to one field; otherwise such a snapshot is refused, as changed by a JSON tool",
      false,
    )
    .option(
      "--leave-runs",
      "do not close ingestion runs that are marked as running; they block new ones until the app times them out",
      false,
    )
    .option("--by-cli", "upload with the real convex CLI, which cannot resume an interrupted upload", false)
    .addOption(yesOption())
    .option("--json", "print the result as JSON", false)
    .addHelpText(
      "after",
      `${CREDENTIALS}\n${IMPORT_NOTES}\n` +
        `\nExit status: 0 when the target has what the snapshot has, 1 when not or when it was refused, ` +
        `2 when it could not be done, 130 when interrupted.`,
    )
    .action(
      run(async (task, file: string, options: ImportFlags) => {
        const { env, connection, progress, signal, say, printResult } = task;
        const { to, yes } = options;
        const report = await validateSnapshot(file, {
          progress,
          signal,
          filesRequired: !options.withoutFiles,
          acceptMixedNumbers: options.acceptMixedNumbers,
        });
        if (report.problems.length > 0) {
          printResult(
            { environment: env.name, side: to, imported: false, snapshot: report },
            () => `Nothing was imported: ${file} is not sound.\n${textProblems(report.problems)}`,
          );
          return EXIT.failed;
        }
        const { instance, cli } = await openSide(connection, to, convexOf(task));
        await instance.version();
        const mayReplace = (contents: TargetContents): void => {
          if (!options.replaceEverything && (contents.tables.length > 0 || contents.hasFiles))
            throw new UserError(
              `Convex of ${to} at ${instance.access.address} is not empty, and an import replaces everything. ` +
                `It has ${textContents(contents)}. ` +
                `Nothing was changed. If all of it may be lost, add --replace-everything; to keep a copy first: ` +
                `gvfx data export --from ${to}`,
            );
        };
        const recordFolder = dataFolder(env, "imports");
        const { imported, runs } = await withClaim({ ...task, yes }, "import", async (ended) => ({
          imported: options.byCli
            ? await importByCli(instance, cli, file, { mayReplace, progress })
            : await importSnapshot(instance, report, { mayReplace, progress, signal: ended, recordFolder, log: say }),
          runs: options.leaveRuns ? undefined : await closeRunningRuns(instance),
        }));
        const against = await validateFileAgainst(connection, report, to, { ...convexOf(task), progress });
        printResult(
          { environment: env.name, side: to, imported: true, ...(imported ? { import: imported } : {}), runs, against },
          () => [textAgainst(against, to), ...(runs ? [textRuns(runs)] : [])].join("\n"),
        );
        return against.problems.length > 0 || (runs?.withoutId.length ?? 0) > 0 ? EXIT.failed : EXIT.ok;
      }),
    );

  const closeRuns = new Command("close-runs")
    .description(
      "fail the ingestion runs that are marked as running; only while no worker writes to that Convex, or the worker's own run fails too",
    )
    .addOption(side("--on <side>", "whose Convex"))
    .addOption(yesOption())
    .option("--json", "print the result as JSON", false)
    .addHelpText(
      "after",
      `${CREDENTIALS}\n\nExit status: 0 when none is left, 1 when some could not be closed, 2 when it could not be done.`,
    )
    .action(
      run(async (task, { on, yes }: { readonly on: Side; readonly yes: boolean }) => {
        const { instance } = await openSide(task.connection, on, convexOf(task));
        const runs = await withClaim({ ...task, yes }, "import", () => closeRunningRuns(instance));
        task.printResult({ environment: task.env.name, side: on, ...runs }, () => textRuns(runs));
        return runs.withoutId.length > 0 ? EXIT.failed : EXIT.ok;
      }),
    );

  const adminKey = new Command("admin-key")
    .description(
      "make the Convex admin key from the instance secret, say whether it is accepted, and keep it in the secret store",
    )
    .addOption(
      new Option("--side <side>", "whose Convex; legacy's key is taken from its host, never stored")
        .choices(SIDES)
        .default("nomad"),
    )
    .option("--store", "write it to the secret store, so its readers need no access to the instance secret", false)
    .option("--show", "print it on standard output; without this it is never shown", false)
    .addHelpText(
      "after",
      `${CREDENTIALS}\n\nExit status: 0 when Convex accepts it, 1 when it refuses it, 2 when it could not be made or asked.`,
    )
    .action(
      run(async (task, { side: of, store, show }: AdminKeyFlags) => {
        const { connection, say, logError, write } = task;
        const storeName = secretStoreName(task.env);
        if (of === "legacy" && store)
          throw new Error(
            "legacy's key is not kept in the secret store: it is made on its host (legacy.commands.convexAdminKey), or given in LEGACY_CONVEX_ADMIN_KEY; leave --store out",
          );
        const found = of === "nomad" ? await keys(connection).read() : undefined;
        const access = await open(connection, of);
        const key = found?.key ?? (await access.adminKey());
        if (store && found && !found.stored) {
          await keys(connection).store(key);
          say(`The admin key is stored in ${storeName} now, at ${keys(connection).path}.`);
        } else if (found)
          say(
            found.stored
              ? `The admin key is the one stored in ${storeName}, at ${keys(connection).path}${found.issued ? `, issued ${found.issued.toISOString()}` : ""}.`
              : `The admin key was computed from INSTANCE_SECRET. It is not stored in ${storeName}; --store does that.`,
          );
        if (show) write(key);
        const { instance } = await openSide(connection, of, {
          ...convexOf(task),
          access: () => ({ ...access, adminKey: async () => key }),
        });
        const tables = await instance.tables().catch((error: unknown) => {
          if (error instanceof ConvexFailure && error.reason === "key-refused") return error;
          throw error;
        });
        const whose = `key of instance ${key.split("|")[0]}`;
        if (tables instanceof Error) {
          logError(
            `Convex of ${of} at ${access.address} refuses the ${whose}: ` +
              `it runs with another name or secret than the key was made from` +
              (of === "nomad" ? `; deploy it with the secret that is in ${storeName}` : ""),
          );
          return EXIT.failed;
        }
        say(`Convex of ${of} at ${access.address} accepts the ${whose}, and has ${tables.length} tables.`);
        return EXIT.ok;
      }),
    );
  return [exportCommand, importCommand, closeRuns, adminKey];
}

function textRuns({ closed, withoutId }: ClosedRuns): string {
  const left =
    withoutId.length > 0
      ? `\n${withoutId.length} running runs have no id by which the app could close them, so they stay open: ${withoutId.slice(0, 5).join(", ")}`
      : "";
  if (closed === 0 && left === "") return "No ingestion run had to be closed.";
  return `Ingestion runs closed: ${closed}. They were marked as running, and are ended now ("${CLOSED_SUMMARY}").${left}`;
}

const CREDENTIALS = `
Nomad's admin key comes from the secret store: by NOMAD_TOKEN (the cutover operator's reads it, the operator's also stores
it), or with Vault by VAULT_TOKEN and VAULT_CACERT. Legacy's is LEGACY_CONVEX_ADMIN_KEY, or what legacy.commands.convexAdminKey prints on its host by ssh.
The lab (GVFX_ENV=lab) needs none: its credentials are in its states.`;

const IMPORT_NOTES = `
A snapshot has no functions, schema, environment variables or scheduled functions: see gvfx data move.
Ids and creation times stay. Runs that were running when the snapshot was made are ended with the summary
"closed by data import": the app starts no second run of a feed. After an interruption at any point, the
same command resumes the upload, or waits for the running import.`;
