/**
 * The operator's text reaches its process unchanged, or is refused by name. The readers here are models;
 * operator-text.programs.test.ts runs the real ones.
 */
import { spawnSync } from "node:child_process";
import type { ApiJob } from "../../constructs/nomad/api";
import { production } from "../../environments/example";
import { parseEnvironment } from "../../environments/parse";
import type { EnvironmentInput } from "../../environments/schema";
import { formatAsShellCommand } from "../../environments/schema/shell-syntax";
import { listEnvironmentWarnings } from "../../environments/warnings";
import { withDefaults } from "../../environments/with-defaults";
import { edited } from "../environments/support/edit";
import fc from "../support/properties";
import { synthesizeStacks, type TerraformJson } from "../stacks/support/synthesized";
import {
  anyText,
  CARRIED,
  environmentWith,
  findRefusingFields,
  nameTexts,
  REFUSED,
  synthesizeTexts,
} from "./support/operator-text";

const FIELDS = [
  ...["api", "worker", "frontend", "rlService"].map((section) => `tuning.${section}.SHARED_0`),
  "app.jobs.text.command[1]",
  "app.jobs.text.tuning.OWN_0",
];

/** Model of HCL, which reads Terraform's strings and a task's `config`. */
const readAsHcl = (text: string): string =>
  text
    .replace(/^\ufeff/, "")
    .replace(/\$\$\{|%%\{|[$%]\{/g, (found) => (found.length === 3 ? found.slice(1) : "EVALUATED"))
    .normalize("NFC");

/** Model of the variables that Nomad gives a task from its `env` and from an env file of constants. */
function readTaskEnvironment({
  Env = {},
  Templates = [],
}: ApiJob["TaskGroups"][0]["Tasks"][0]): Record<string, string> {
  const file = Templates.find(({ DestPath }) => DestPath === "local/literal.env")?.EmbeddedTmpl ?? "";
  const lines = [...file.replaceAll("{{", "EVALUATED").matchAll(/(\w+)=([^\n]*)\n/g)];
  return Object.fromEntries([
    ...Object.entries(Env).map(([key, value]) => [key, value.replace(/\$\{[\w.-]+\}/g, "EVALUATED")]),
    ...lines.map(([, key, value]) => [key, JSON.parse(value) as string]),
  ]) as Record<string, string>;
}

function expectDelivered({ resource }: TerraformJson, texts: readonly string[]): void {
  const shared = nameTexts("SHARED", texts);
  const variables = Object.values(resource!.nomad_variable)
    .filter(({ path }) => String(path).includes("/tuning/"))
    .map(({ items }) =>
      Object.fromEntries(Object.entries(items as object).map(([key, text]) => [key, readAsHcl(text)])),
    );
  expect(variables).toMatchObject([shared, shared, shared, shared]);
  const job = JSON.parse(readAsHcl(String(resource!.nomad_job["gvfx-job-text"].jobspec))) as ApiJob;
  const [task] = job.TaskGroups[0].Tasks;
  expect((task.Config.args as string[]).slice(2).map(readAsHcl)).toEqual(["echo", ...texts]);
  expect(readTaskEnvironment(task)).toMatchObject({ ...shared, ...nameTexts("OWN", texts) });
}

const parseWith = (edits: Record<string, unknown>) =>
  parseEnvironment("test", edited(withDefaults(production) as EnvironmentInput, edits));
const parseCommand = (command: string[]) => parseWith({ app: { jobs: { a: { command, memory: "1GiB" } } } });
const refusal = (path: string, reason: string): Error =>
  expect.objectContaining({
    findings: expect.arrayContaining([{ path, message: expect.stringContaining(reason) }]),
  });

test("any text either reaches a job unchanged through its command and settings, or is refused in every command and settings field", () => {
  fc.assert(
    fc.property(anyText, (text) => {
      const refusing = findRefusingFields(text);
      if (refusing.length > 0) expect(refusing).toEqual(FIELDS);
      else expectDelivered(synthesizeTexts(environmentWith([text]), "http://127.0.0.1:1"), [text]);
    }),
    { numRuns: 150 },
  );
}, 60_000);

test("the sample texts with special characters pass the guardrails, and appear unchanged in the synthesized app stack", () => {
  expectDelivered(synthesizeStacks(environmentWith(CARRIED)).app, CARRIED);
}, 60_000);

test.each([...REFUSED, ["<".repeat(11_000), "65000 bytes"] as const])(
  "a text that cannot be passed safely to a job is refused in every command and settings field (case %#)",
  (text, reason) => {
    expect(findRefusingFields(text)).toEqual(FIELDS);
    expect(() => environmentWith([text])).toThrow(refusal(FIELDS[0], reason));
  },
);

test("a service's settings must fit in one Nomad variable", () => {
  expect(() => environmentWith(["a".repeat(40_000), "b".repeat(40_000)])).toThrow(refusal("tuning.api", "65536"));
});

test.each([
  ["alerts.destination", "https://example.com/{{.Status}}", "template"],
  ["dataPlane.backup.deadManUrl", "https://example.com/${TfToken[TOKEN.1]}", "cdktf"],
  ["vault.namespace", "${1}", "Terraform"],
  ["nomad.datacenter", "{{a}}", "template"],
  ["nomad.dataDir", "/srv/%{a}", "Terraform"],
  ["nomad.configDir", "/etc/100%", "systemd"],
  ["consul.configDir", "/etc/my consul", "split"],
  ["consul.dataDir", "/srv/a\nb", "U+000A"],
  ["consul.caFile", "/etc/${a}.pem", "Terraform"],
  ["consul.gossipKeyFile", "-f", "option"],
  ["witness.ssh.user", "a b", "split"],
  ["witness.ssh.user", "-oProxyCommand=a", "option"],
  ["legacy.commands.start", "a\0", "U+0000"],
])(
  "the environment field %s refuses the value %j, whose special characters would not arrive unchanged",
  (path, text, reason) => {
    expect(() => parseWith({ [path]: text })).toThrow(refusal(path, reason));
  },
);

test.each([
  ["alerts.destination", "https://example.com/${a}"],
  ["legacy.commands.start", "cd ${HOME}\ndocker ps --format '{{.ID}}'"],
  ["nodes.0.volumesRoot", "/mnt/second disk"],
  ["vultr.sshAuthorizedKeys.0", "ssh-ed25519 AAAA operator's laptop\n"],
])("the environment field %s accepts the value %j and keeps its special characters", (path, text) => {
  expect(JSON.stringify(parseWith({ [path]: text }))).toContain(JSON.stringify(text));
});

describe("shell syntax in a command", () => {
  test.each(["&&", "||"])(
    "the operator %s as an argument is refused, and the error suggests the equivalent sh -c command",
    (operator) => {
      expect(() => parseCommand(["bun", "a.ts", operator, "bun", "b.ts"])).toThrow(
        refusal("app.jobs.a.command", `["sh", "-c", "bun a.ts ${operator} bun b.ts"]`),
      );
    },
  );

  test.each(["|", ";", "&", ">", ">>", "<", "2>", "2>&1", "&>", ">/dev/null", "$PAIR", "--pair=${PAIR}"])(
    "the argument %s gets a warning that suggests sh -c, because no shell will interpret it",
    (word) => {
      expect(listEnvironmentWarnings(parseCommand(["bun", "a.ts", word]))).toEqual([
        { what: expect.stringContaining("app.jobs.a.command"), fix: expect.stringContaining('["sh", "-c", ') },
      ]);
    },
  );

  test.each([
    [["sh", "-c", "echo ${X} && echo $Y | cat"]],
    [["timeout", "5", "/bin/bash", "-ec", "echo $X"]],
    [["find", ".", "-exec", "echo", "{}", ";"]],
    [["bun", "a.ts", "--where", "price > 1", "<b>"]],
  ])("the command %j gets no warning about uninterpreted shell syntax", (command) => {
    expect(listEnvironmentWarnings(parseCommand(command))).toEqual([]);
  });

  test("the suggested sh -c command evaluates shell operators and variables, and passes the other arguments literally", () => {
    const suggestion = formatAsShellCommand(["printf", "[%s]", "it's a", '"$X"', "", "&&", "echo", "b", "|", "cat"]);
    const [shell, ...args] = JSON.parse(suggestion) as string[];
    const { stdout } = spawnSync(shell, args, { encoding: "utf8", env: { PATH: process.env.PATH, X: "1 2" } });
    expect(stdout).toBe('[it\'s a]["1 2"][]b\n');
  });

  test("a command whose first word is an option is refused, because Bun would drop a leading --", () => {
    expect(() => parseCommand(["--"])).toThrow(refusal("app.jobs.a.command", "option"));
  });
});
