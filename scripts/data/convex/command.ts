/** `gvfx data close-runs` and `admin-key`: maintenance of a running Convex. */
import { Command, Option } from "commander";
import type { Environment } from "../../../environments/schema";
import { EXIT_CODE } from "../../command/exit-codes";
import type { CommandIo } from "../../command/io";
import { declareModes } from "../../command/modes";
import { createContinueWithoutClaimOption, withClaim } from "../../procedure/open-claims";
import type { Connection } from "../../systems/connection";
import { createConvexAccess, type ConvexAdminAccess } from "../../systems/convex/access";
import { openAdminKeyStore, type AdminKeyStore } from "../../systems/convex/admin-key-store";
import { ConvexFailure } from "../../systems/convex/api";
import { ConvexInstance } from "../../systems/convex/instance";
import { secretStoreName } from "../../systems/secret-store";
import { CUTOVER_SIDES, type CutoverSide } from "../../systems/sides";
import { createConvexActionFactory, createSideOption, CREDENTIALS_HELP } from "./action";
import { closeRunningIngestionRuns, formatClosedRuns } from "./runs";

interface ConvexMaintenanceDependencies extends CommandIo {
  /** Resolves the address and credentials of a side's Convex. @default read from the environment */
  readonly access?: (connection: Connection, side: CutoverSide) => ConvexAdminAccess | Promise<ConvexAdminAccess>;
  /** Opens the secret store that holds Convex's admin key. @default the environment's secret store */
  readonly keys?: (connection: Connection) => AdminKeyStore;
}

interface AdminKeyFlags {
  readonly side: CutoverSide;
  readonly store: boolean;
  readonly show: boolean;
}

export function convexMaintenanceCommands(
  environment: () => Environment,
  io: ConvexMaintenanceDependencies = {},
): Command[] {
  const { keys = openAdminKeyStore, access: open = createConvexAccess } = io;
  const run = createConvexActionFactory(environment, io);

  const closeRuns = declareModes(new Command("close-runs"), "writes")
    .description("mark running ingestion runs as abandoned; stop the worker first, or its current run is marked too")
    .addOption(createSideOption("--on <side>"))
    .addOption(createContinueWithoutClaimOption())
    .option("--json", "print the result as JSON", false)
    .addHelpText("after", `${CREDENTIALS_HELP}\n\nExit status: 0 all closed, 1 some could not be closed, 2 error.`)
    .action(
      run(async (task, { on, yes }: { readonly on: CutoverSide; readonly yes: boolean }) => {
        const instance = new ConvexInstance(await open(task.connection, on), { signal: task.signal });
        const runs = await withClaim({ ...task, yes }, "import", () => closeRunningIngestionRuns(instance));
        task.printResult({ environment: task.env.name, side: on, ...runs }, () => formatClosedRuns(runs));
        return runs.withoutId.length > 0 ? EXIT_CODE.failed : EXIT_CODE.ok;
      }),
    );

  const adminKey = declareModes(new Command("admin-key"), {
    "--store [--side --show]": "writes",
    "[--side --show]": "reads",
  })
    .description("derive the Convex admin key from the instance secret, check it, and optionally store it")
    .addOption(
      new Option("--side <side>", "which side's Convex; legacy's key is read from its host and never stored")
        .choices(CUTOVER_SIDES)
        .default("nomad"),
    )
    .option("--store", "write it to the secret store, so its readers need no access to the instance secret", false)
    .option("--show", "print the key to standard output", false)
    .addHelpText("after", `${CREDENTIALS_HELP}\n\nExit status: 0 Convex accepts the key, 1 Convex rejects it, 2 error.`)
    .action(
      run(async (task, { side: of, store, show }: AdminKeyFlags) => {
        const { connection, say, logError, write } = task;
        const storeName = secretStoreName(task.env);
        if (of === "legacy" && store)
          throw new Error(
            "the admin key of legacy's Convex is never stored: it comes from legacy.commands.convexAdminKey or LEGACY_CONVEX_ADMIN_KEY.\nFix: remove --store",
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
        const instance = new ConvexInstance({ ...access, adminKey: async () => key }, { signal: task.signal });
        const tables = await instance.tables().catch((error: unknown) => {
          if (error instanceof ConvexFailure && error.reason === "key-refused") return error;
          throw error;
        });
        const whose = `key of instance ${key.split("|")[0]}`;
        if (tables instanceof Error) {
          logError(
            `Convex of ${of} at ${access.address} refuses the ${whose}: ` +
              `the key was derived from a different instance name or secret` +
              (of === "nomad" ? `.\nFix: deploy Convex with the secret stored in ${storeName}` : ""),
          );
          return EXIT_CODE.failed;
        }
        say(`Convex of ${of} at ${access.address} accepts the ${whose}, and has ${tables.length} tables.`);
        return EXIT_CODE.ok;
      }),
    );
  return [closeRuns, adminKey];
}
