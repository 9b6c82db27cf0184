/** Every command and every flag without `--`, through npm 10 and 11, which are downloaded. */
import { execFileSync } from "node:child_process";
import type { Command } from "commander";
import { fullSubcommandName } from "../../scripts/command/invocation";
import { createProgram } from "../../scripts/registry";
import { environment } from "../jobs/support/example-environment";
import { Checkout } from "./support/checkout";

const checkout = new Checkout();
checkout.variables.GVFX_ENV = "none";
afterAll(checkout.remove);

/** Returns each command with all of its flags, so that the corrected line shows whether one of them went unnoticed. */
function listLines(command: Command): string[] {
  const flags = command.options.map(({ long, required }) => (required ? `${long} value` : long));
  const isGroup = command.commands.length > 0 && flags.length === 0;
  return [
    ...(isGroup ? [] : [`${fullSubcommandName(command)} ${flags.join(" ") || "--dry-run"}`]),
    ...command.commands.flatMap(listLines),
  ];
}

describe.each([10, 11])("npm %d", (major) => {
  let npm: string;
  beforeAll(async () => {
    npm = execFileSync("npx", ["--yes", `--package=npm@${major}`, "-c", "command -v npm"], { encoding: "utf8" }).trim();
    expect(parseInt((await checkout.run(`${npm} --version`)).stdout)).toBe(major);
  });

  test.each(createProgram(() => environment).commands.flatMap(listLines))(
    "npm run gvfx %s, typed without --, does not run with its options silently dropped",
    async (line) => {
      const { status, stdout, stderr } = await checkout.run(`${npm} run gvfx ${line}`);
      // npm reads --hcl as -h -c -l.
      if (line.includes("--hcl")) expect(stdout).toContain("Usage:\nnpm run");
      else if (line.startsWith("trading halt")) expect(stderr).toContain('"none" is not an environment');
      else expect([status, /nothing was done\.\nFix: .*? -- (.*)/.exec(stderr)?.[1] ?? stderr]).toEqual([1, line]);
    },
  );
});
