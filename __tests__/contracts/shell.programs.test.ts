/** Values stay text in the shell code that is written for them, in each shell that is installed. */
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { renderApplyScriptVariables } from "../../constructs/cluster/apply/script";
import { clusterNodes } from "../../constructs/cluster/node";
import { hereDocument, interpolateShell, sh } from "../../contracts/shell";
import { EnvironmentError, parseEnvironment } from "../../environments/parse";
import type { Environment } from "../../environments/schema";
import { formatFieldPath, valueAtFieldPath, type FieldPath } from "../../environments/schema/paths";
import { buildReadEnvValuesScript, buildReadFileScript } from "../../scripts/systems/legacy/scripts";
import { buildReplaceFileScript } from "../../migration/systems/legacy-scripts";
import { wrapToRunInCheckout } from "../../scripts/systems/legacy/shell";
import { createOperatorCommandHints } from "../../scripts/systems/operator/hints";
import { buildPostgresContainerIdCommand } from "../../scripts/systems/platform-postgres";
import { buildLeaseCommandHints } from "../../scripts/worker/lease-access";
import { colocated } from "../environments/support/colocated";
import { AWKWARD_TEXTS } from "../support/awkward-texts";

const SHELLS = ["dash", "bash", "bash-3.2", "zsh"].filter((shell) => !spawnSync(shell, ["-c", ":"]).error);

let folder: string;
beforeEach(() => void (folder = mkdtempSync(join(tmpdir(), "gvfx-shell-"))));
afterEach(() => rmSync(folder, { recursive: true }));

function run(shell: string, script: string): { stdout: string; stderr: string; status: number | null } {
  const env = { PATH: process.env.PATH, HOME: folder };
  const { stdout, stderr, status } = spawnSync(shell, ["-s"], { input: script, cwd: folder, env, encoding: "utf8" });
  return { stdout, stderr, status };
}

describe.each(SHELLS)("in %s", (shell) => {
  test.each<[position: string, (text: string) => string]>([
    ["unquoted", (text) => sh`printf '%s\\0' ${text}`],
    ["a list", (text) => sh`printf '%s%s\\0' ${["", text]}`],
    ["single quotes", (text) => sh`printf '%s\\0' '${text}'`],
    ["double quotes", (text) => sh`printf '%s\\0' "${text}"`],
    ["a substitution", (text) => sh`printf '%s\\0' "$(printf %s ${text})"`],
    ["a quoted substitution", (text) => sh`printf '%s\\0' "$(printf %s "${text}")"`],
    ["a case", (text) => sh`case a in a) printf '%s\\0' ${text} ;; esac`],
    ["a line after a comment", (text) => sh`: \\' # it's\nprintf '%s\\0' ${text}`],
    ["a line after a here-document", (text) => sh`: <<'END'\nit's\nEND\nprintf '%s\\0' ${text}`],
    ["a nested script", (text) => sh`sh -c "${sh`printf '%s\\0' ${text}`}"`],
    ["hereDocument", (text) => `cat ${hereDocument("b", text)}\nprintf '\\0'`],
  ])("any text arrives unchanged: %s", (position, build) => {
    const end = position === "hereDocument" ? "\n\0" : "\0";
    const stdout = AWKWARD_TEXTS.map((text) => text + end).join("");
    expect(run(shell, AWKWARD_TEXTS.map(build).join("\n"))).toEqual({ stdout, stderr: "", status: 0 });
  });
});

test.each(["cat <<END\n@\nEND", "cat <<'END'\n@\nEND", "# @", "`echo @`", "\\@", "echo '@"])(
  "only a plain word may be inserted into %j",
  (script) => {
    expect(interpolateShell(script.split("@"), ["word"])).toBe(script.replace("@", "word"));
    expect(() => interpolateShell(script.split("@"), ["$(a)"])).toThrow("cannot be quoted");
  },
);

test.each(AWKWARD_TEXTS.filter(Boolean))("a checkout and an env file named %j can be read and rewritten", (name) => {
  const checkout = join(folder, name);
  mkdirSync(checkout);
  writeFileSync(join(checkout, name), "A=1\n");
  const inCheckout = (script: string) => run("sh", wrapToRunInCheckout(name, script));
  const expected = createHash("sha256").update("A=1\n").digest("hex");
  const replace = buildReplaceFileScript(name, Buffer.from("A=2\n"), { expected, backup: `${name}.before` });
  expect(inCheckout([buildReadFileScript(name), replace, buildReadEnvValuesScript(name, ["A"])].join("\n"))).toEqual({
    stdout: `text ${btoa("A=1\n")}\nvalue A ${btoa("2")}\n`,
    stderr: "",
    status: 0,
  });
  expect(readFileSync(join(checkout, `${name}.before`), "utf8")).toBe("A=1\n");
  expect(inCheckout(replace)).toMatchObject({ status: 3, stderr: expect.stringContaining(`${name} was changed`) });
  expect([folder, checkout].filter((parent) => existsSync(join(parent, "ran")))).toEqual([]);
});

describe("every string of an environment", () => {
  const listStrings = (value: unknown, path: FieldPath = []): FieldPath[] =>
    typeof value === "string"
      ? [path]
      : Object.entries(value ?? {}).flatMap(([key, child]) => listStrings(child, [...path, key]));

  /** Returns the environment with a suffix on one string, unless the schema refuses that. */
  function withSuffix(path: FieldPath, suffix: string): Environment | undefined {
    const input = JSON.parse(JSON.stringify(colocated));
    (valueAtFieldPath(input, path.slice(0, -1)) as Record<PropertyKey, string>)[path.at(-1)!] += suffix;
    try {
      return parseEnvironment("test", input);
    } catch (error) {
      if (error instanceof EnvironmentError) return undefined;
      throw error;
    }
  }

  /** Doubles that run nothing. That of ssh parses the remote command again, as the node's shell does. */
  const DOUBLES = `ssh() { shift 3; eval "$*"; }
for program in sudo docker ls cd cat kill ps grep; do eval "$program() { :; }"; done
SHELL=:`;

  function renderScripts(env: Environment): string[] {
    const nodes = clusterNodes(env);
    const [hints, lease] = [createOperatorCommandHints(env), buildLeaseCommandHints(env)];
    return [
      ...nodes.map((node) => `${renderApplyScriptVariables(env, node, nodes)}\nvolumes`),
      ...env.nodes.flatMap(({ name }) => [hints.machine(name), hints.configuration(name)]),
      buildPostgresContainerIdCommand(env),
      lease.startLegacy,
      lease.listLegacyWorkers,
    ];
  }

  test("is refused, or stays text in the nodes' scripts and the suggested commands", () => {
    const suffixes = ["`>ran`;>ran&|*é", "'\"$(>ran)\\", " \n>ran\nEND\n"];
    const ran = listStrings(colocated).flatMap((path) =>
      suffixes.flatMap((suffix) => {
        const env = withSuffix(path, suffix);
        const scripts = env ? renderScripts(env).filter((script) => script.includes(">ran")) : [];
        if (scripts.length === 0) return [];
        const field = formatFieldPath(path);
        for (const shell of SHELLS) {
          const { stderr } = run(shell, [DOUBLES, ...scripts].join("\n"));
          expect({ field, stderr, ran: existsSync(join(folder, "ran")) }).toEqual({ field, stderr: "", ran: false });
        }
        return [field];
      }),
    );
    expect(ran).toEqual(expect.arrayContaining(["nodes.0.volumesRoot", "legacy.checkout", "nodes.0.ssh.user"]));
  });
});
