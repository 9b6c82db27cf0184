/** The lab tests take hours, so the product's text that they match or rewrite is checked here, without a lab. */
import { readdirSync, readFileSync } from "node:fs";
import { parse } from "@babel/parser";
import { traverseFast, type Node } from "@babel/types";
import { consulPolicyText, jobRules } from "../../constructs/consul/consul-rules";
import { guardianJob } from "../../constructs/jobs/guardian";
import { metricsJob } from "../../constructs/metrics/job";
import { renderJob } from "../../constructs/nomad/render";
import { JOBS } from "../../contracts/services";
import { production } from "../../environments/example";
import { readEnvironmentImageLock } from "../../environments/files";
import { parseEnvironment } from "../../environments/parse";
import { extractSecrets, isImportableFromDotenv } from "../../scripts/keys/secrets/dotenv";
import { ROTATABLE_SECRETS } from "../../scripts/keys/secrets/rotate";
import { prepareSecretValue } from "../../scripts/keys/secrets/stored-value";
import { parseDotenv } from "../../scripts/systems/dotenv";
import { grantSwitches, loosenRules, shortenResolution } from "../e2e/support/alert-variants";
import { createSecretValues, formatDotenv } from "../e2e/support/rotation-values";
import { findRepair } from "../e2e/support/runbook-reconcile";
import { findFaultStatement } from "../market-data/support/fault-guide";
import { findStep } from "./docs/support/checklist-page";
import { readReadmeCommands } from "./docs/support/readme-commands";

const PRODUCT_FOLDERS = ["constructs", "contracts", "environments", "lab", "migration", "runtime", "scripts", "stacks"];
/** Transcripts hold the phrases that the product composes from several parts. */
const TRANSCRIPTS = "__tests__/command/transcripts";
const MATCHERS = /^(toContain|toMatch|stringContaining|stringMatching|includes|startsWith|endsWith|RegExp)$/;
/** Phrases that come from Terraform, Vault, Docker and other programs, or from the lab tests themselves. */
const FOREIGN_PHRASES = [
  "Apply complete",
  "Enter a value",
  "No changes",
  "No cluster leader",
  "Ready to accept connections",
  "SHOW data",
  "Server Version",
  "authkey already used",
  "certificate required",
  "forces replacement",
  "production witness",
  "provider packages",
  "provider registry",
  "report has its secret",
  "will be hidden",
];
/** Phrases that contain a value, each with a piece of the template that produces it. */
const TEMPLATES: Readonly<Record<string, string>> = {
  "API running": "$label running (PID",
  "BNB-USDT short is": "${symbol} ${side} is ",
  "Consul rejects CONSUL": "Consul rejects ${",
  "Interrupted at legacy-worker": "Interrupted at ${",
  "Positions equal the exchange's": `"equal the exchange's"`,
  "The others open witness to the internet": "The others open ${witness.name} to the internet",
  "Vultr and tailnet are turned off": '"and tailnet are"} turned off',
  "Vultr is turned off": 'Vultr ${lab.tailnet ? "is"',
  "Worker running": "$label running (PID",
  "XAUT-USDT short is": "${symbol} ${side} is ",
  "alert NodeAway for": "`alert ${",
  "app apply": "`running for ${",
  "held by the platform itself": 'held by ${ours ? "the platform itself"',
  "job gvfx-postgres would be changed": "${what} would be ${",
  "paused by the app": "` by the ${by}`",
  "paused by the operator": "` by the ${by}`",
  "rejects the API key": "The exchange rejects the ${",
  "was paused by the app": "} was paused${",
  "which belongs to": "which ${describeOwner(",
  "witness alive": '${alive ? "alive" : "not alive"}',
};

const listFiles = (folder: string, pattern: RegExp): string[] =>
  readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((file) => pattern.test(file) && !file.includes("node_modules"))
    .map((file) => `${folder}/${file}`);

/** Returns a source file without its comment lines, and with concatenated literals joined. */
const readWording = (file: string): string =>
  readFileSync(file, "utf8")
    .replace(/^\s*(\/\*|\*|\/\/).*/gm, "")
    .replace(/["'`] \+\s+["'`]/g, "");

/** Returns the literal text in a matcher's argument. */
function listLiterals(node: Node | undefined): string[] {
  if (node?.type === "StringLiteral") return [node.value];
  return node?.type === "TemplateLiteral" ? node.quasis.map(({ value }) => value.cooked ?? "") : [];
}

/** Returns each run of two or more words in a test's regular expressions and text matchers. */
function listMatchedPhrases(source: string): string[] {
  const patterns: string[] = [];
  traverseFast(parse(source, { sourceType: "module", plugins: ["typescript"] }) as Node, (node) => {
    if (node.type === "RegExpLiteral") patterns.push(node.pattern);
    if (node.type !== "CallExpression" && node.type !== "NewExpression") return;
    const callee = node.callee.type === "MemberExpression" ? node.callee.property : node.callee;
    if (callee.type === "Identifier" && MATCHERS.test(callee.name)) patterns.push(...listLiterals(node.arguments[0]));
  });
  return patterns.flatMap(
    (pattern) => pattern.replace(/\\.|\[[^\]]*\]|.[?*]/g, "|").match(/[a-z][a-z'-]*( [a-z][a-z'-]*)+/gi) ?? [],
  );
}

test("the phrases that a test asserts on are extracted from its regular expressions and string matchers, but not from its title", () => {
  const source = 'test("a title", () => expect(a).toMatch(/rolled back: \\d+ of all/).toContain(`was ${b} not run`));';
  expect(listMatchedPhrases(source).sort()).toEqual(["not run", "of all", "rolled back"]);
});

test("every phrase that an end-to-end test expects occurs in the source or transcripts, or is listed as third-party output", () => {
  const product = [
    ...PRODUCT_FOLDERS.flatMap((folder) => listFiles(folder, /\.(ts|sh)$/)),
    ...listFiles(TRANSCRIPTS, /\.txt$/),
    // The lab's operator reads from this page which command is expected to fail.
    "docs/runbooks/total-loss.md",
  ].map(readWording);
  const matched = new Set(
    listFiles("__tests__/e2e", /\.ts$/).flatMap((file) => listMatchedPhrases(readFileSync(file, "utf8"))),
  );
  const text = product.join("\n");
  const missing = [...matched].filter((phrase) => !text.includes(TEMPLATES[phrase] ?? phrase));
  expect(missing.sort()).toEqual(FOREIGN_PHRASES.toSorted());
  expect(Object.keys(TEMPLATES).filter((phrase) => !matched.has(phrase))).toEqual([]);
});

test("the alerts test can rewrite the thresholds and waits of the metrics and guardian jobs", () => {
  const env = parseEnvironment("production", production);
  const [metrics, guardian] = [metricsJob, guardianJob].map((job) =>
    JSON.stringify(renderJob(job(env, readEnvironmentImageLock(env)))),
  );
  expect(JSON.parse(loosenRules(env, metrics))).not.toEqual(JSON.parse(metrics));
  expect(JSON.parse(shortenResolution(guardian))).not.toEqual(JSON.parse(guardian));
  expect(() => loosenRules(env, guardian)).toThrow("nothing matches");
});

test("the alerts test's edit of the guardian's Consul policy equals the policy of the mode act", () => {
  const env = parseEnvironment("production", production);
  const [advising, acting] = (["advise", "act"] as const).map((guardianMode) =>
    consulPolicyText(jobRules(env.nomad.namespace, JOBS.guardian, { leaseNodes: [], guardianMode })),
  );
  expect(grantSwitches(env, advising)).toBe(acting);
});

test.each<[string, RegExp, (first: string, second: string) => unknown]>([
  ["existing-machines", /\b(?:follow|findStep)\("([^"]+)"/g, findStep],
  ["existing-machines", /readReadmeCommands\("([^"]+)", "([^"]+)"/g, readReadmeCommands],
  ["positions", /(?:repair\(|^ +\[)"([^"]+)", "([^"]+)"/gm, findRepair],
  ["exchange", /"(AS \w+)"/g, findFaultStatement],
])("the manual has each step or statement that the %s test looks up (%#)", (name, calls, find) => {
  const found = [...readFileSync(`__tests__/e2e/${name}.e2e.test.ts`, "utf8").matchAll(calls)];
  expect(found).not.toEqual([]);
  for (const [, first, second] of found) expect(find(first, second)).toBeTruthy();
});

test("gvfx secrets accepts the .env text that the rotation test supplies", () => {
  const values = createSecretValues(ROTATABLE_SECRETS.filter(isImportableFromDotenv).map(({ field }) => field));
  const read = extractSecrets(parseDotenv(formatDotenv(values)), "standard input", () => undefined);
  expect(Object.fromEntries(read)).toEqual(values);
  for (const [field, value] of read) expect(() => prepareSecretValue(field, value)).not.toThrow();
});
