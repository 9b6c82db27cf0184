import { execFileSync } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildRunAsLoginUserScript } from "../../../scripts/systems/convex/access";
import { MACOS_PATH } from "../../migration/macos-tools";

let folder: string;
beforeEach(() => (folder = mkdtempSync(join(tmpdir(), "gvfx it's "))));
afterEach(() => rmSync(folder, { recursive: true }));

const run = (script: string, variables: Record<string, string> = {}) =>
  execFileSync("sh", ["-s"], {
    input: script,
    env: { PATH: MACOS_PATH, HOME: folder, SHELL: "/bin/sh", ...variables },
    encoding: "utf8",
  });

test("the command runs in a checkout of any name, with empty standard input", () => {
  writeFileSync(join(folder, "key.sh"), 'cat; printf "%s\\n" "legacy|01 of $1"');
  expect(run(buildRunAsLoginUserScript(folder, "sh key.sh 'a b'"))).toBe("legacy|01 of a b\n");
});

test("under sudo, the command runs as the login user", () => {
  mkdirSync(join(folder, "bin"));
  writeFileSync(join(folder, "bin", "sudo"), '#!/bin/sh\necho "sudo $1 $2 $3 $4"; shift 4; exec "$@"');
  chmodSync(join(folder, "bin", "sudo"), 0o755);
  writeFileSync(join(folder, "bin", "id"), "#!/bin/sh\necho 0", { mode: 0o755 });
  expect(
    run(buildRunAsLoginUserScript(folder, "echo here"), {
      PATH: `${join(folder, "bin")}:${MACOS_PATH}`,
      SUDO_USER: "trader",
    }),
  ).toBe("sudo -n -H -u trader\nhere\n");
});

test("a missing checkout fails the command instead of running it elsewhere", () => {
  expect(() => run(`${buildRunAsLoginUserScript(join(folder, "gone"), "echo here")} 2>/dev/null`)).toThrow();
});
