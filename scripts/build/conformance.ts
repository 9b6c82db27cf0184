/**
 * `npm run conformance -- convex --url <address> --admin-key <key>`: does to a Convex what the platform does to one, and says
 * where it behaves otherwise. CI runs the same against the lab's double, so a difference is a fault of the double.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Command } from "commander";
import { SOURCES } from "../../environments/place";
import { EXIT } from "../command/exit-codes";
import { instanceOfAdminKey } from "../systems/convex/admin-key";
import { conformity } from "../data/convex/conformance";
import type { ConvexAccess } from "../systems/convex/access";

async function convex({ url, adminKey }: { readonly url: string; readonly adminKey: string }): Promise<number> {
  const key = adminKey.trim();
  const name = instanceOfAdminKey(key);
  if (name === undefined) throw new Error("--admin-key is none: it begins with the instance's name and a |");
  const access: ConvexAccess = {
    side: "nomad",
    address: url.replace(/\/+$/, ""),
    adminKey: async () => key,
    instanceName: async () => name,
  };
  const folder = mkdtempSync(join(tmpdir(), "gvfx-conformance-"));
  let differences = 0;
  try {
    const options = { folder, functions: join(SOURCES, "lab", "convex-app"), variables: process.env };
    for await (const { what, differs } of conformity(access, { ...options, secret: process.env.INSTANCE_SECRET })) {
      console.log(`${differs === undefined ? "ok  " : "FAIL"} ${what}${differs === undefined ? "" : `: ${differs}`}`);
      if (differs !== undefined) differences += 1;
    }
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
  console.log(
    differences === 0 ? "It does what the platform asks of it." : `${differences} differ: do not move data to it.`,
  );
  return differences === 0 ? EXIT.ok : EXIT.failed;
}

const program = new Command("conformance").description("whether a real program does what the platform asks of it");
program
  .command("convex")
  .description("a Convex that was started for this alone: what it has is replaced")
  .requiredOption("--url <address>", "its API, for example http://127.0.0.1:3210")
  .requiredOption("--admin-key <key>", "by its own generate_admin_key.sh")
  .addHelpText("after", "\nWith its INSTANCE_SECRET in the environment, keys that are computed of it are tried too.")
  .action(async (flags: { readonly url: string; readonly adminKey: string }) => {
    process.exitCode = await convex(flags).catch((error: Error) => {
      console.error(error.message);
      return EXIT.error;
    });
  });
void program.parseAsync();
