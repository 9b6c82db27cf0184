/**
 * `npm run conformance -- convex --url <address> --admin-key <key>`: runs the platform's Convex operations against an
 * instance, and reports unexpected behavior. CI runs the same checks against the lab's test double, so a failure on a
 * real instance means that the test double is inaccurate.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Command } from "commander";
import { SOURCE_ROOT } from "../../environments/source-root";
import { EXIT_CODE } from "../../scripts/command/exit-codes";
import { parseAdminKeyInstanceName } from "../../scripts/systems/convex/admin-key";
import { runConformanceChecks } from "./run";
import type { ConvexAdminAccess } from "../../scripts/systems/convex/access";

async function checkConvexConformance({
  url,
  adminKey,
}: {
  readonly url: string;
  readonly adminKey: string;
}): Promise<number> {
  const key = adminKey.trim();
  const name = parseAdminKeyInstanceName(key);
  if (name === undefined) throw new Error("--admin-key is invalid: it must start with the instance name and a |");
  const access: ConvexAdminAccess = {
    side: "nomad",
    address: url.replace(/\/+$/, ""),
    adminKey: async () => key,
    instanceName: async () => name,
  };
  const folder = mkdtempSync(join(tmpdir(), "gvfx-conformance-"));
  let differences = 0;
  try {
    const options = { folder, functions: join(SOURCE_ROOT, "lab", "convex-app"), variables: process.env };
    for await (const { what, differs } of runConformanceChecks(access, {
      ...options,
      secret: process.env.INSTANCE_SECRET,
    })) {
      console.log(`${differs === undefined ? "ok  " : "FAIL"} ${what}${differs === undefined ? "" : `: ${differs}`}`);
      if (differs !== undefined) differences += 1;
    }
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
  console.log(
    differences === 0 ? "All conformance checks passed." : `${differences} failed: do not move data to this Convex.`,
  );
  return differences === 0 ? EXIT_CODE.ok : EXIT_CODE.failed;
}

const program = new Command("conformance").description("check that a real program behaves as the platform expects");
program
  .command("convex")
  .description("check a new, disposable Convex; replaces all its data")
  .requiredOption("--url <address>", "its API URL, for example http://127.0.0.1:3210")
  .requiredOption("--admin-key <key>", "from its generate_admin_key.sh")
  .addHelpText("after", "\nIf INSTANCE_SECRET is set, admin keys derived from it are checked too.")
  .action(async (flags: { readonly url: string; readonly adminKey: string }) => {
    process.exitCode = await checkConvexConformance(flags).catch((error: Error) => {
      console.error(error.message);
      return EXIT_CODE.error;
    });
  });
void program.parseAsync();
