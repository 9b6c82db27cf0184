import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildRunAsLoginUserScript } from "../../../scripts/systems/convex/access";
import { MACOS_PATH, runLegacyScript } from "../../migration/support/macos-tools";

let folder: string;
beforeEach(() => (folder = mkdtempSync(join(tmpdir(), "gvfx it's "))));
afterEach(() => rmSync(folder, { recursive: true }));

const run = (script: string, variables: Record<string, string> = {}) =>
  runLegacyScript(script, { PATH: MACOS_PATH, HOME: folder, SHELL: "/bin/sh", ...variables });

test("the command that prints the legacy admin key runs with empty standard input in the checkout, even if its path has spaces or quotes", async () => {
  writeFileSync(join(folder, "key.sh"), 'cat; printf "%s\\n" "legacy|01 of $1"');
  expect(await run(buildRunAsLoginUserScript(folder, "sh key.sh 'a b'"))).toEqual(["legacy|01 of a b"]);
});

test("under sudo, the command that prints the legacy admin key runs as the login user, not as root", async () => {
  mkdirSync(join(folder, "bin"));
  writeFileSync(join(folder, "bin", "sudo"), '#!/bin/sh\necho "sudo $1 $2 $3 $4"; shift 4; exec "$@"');
  chmodSync(join(folder, "bin", "sudo"), 0o755);
  writeFileSync(join(folder, "bin", "id"), "#!/bin/sh\necho 0", { mode: 0o755 });
  expect(
    await run(buildRunAsLoginUserScript(folder, "echo here"), {
      PATH: `${join(folder, "bin")}:${MACOS_PATH}`,
      SUDO_USER: "trader",
    }),
  ).toEqual(["sudo -n -H -u trader", "here"]);
});

test("the command that prints the legacy admin key fails if the checkout folder is missing, instead of running in another folder", async () => {
  await expect(run(buildRunAsLoginUserScript(join(folder, "gone"), "echo here"))).rejects.toThrow("gone");
});
