/** No command connects to an address of the worked example. Network and programs are doubles: see offline-cli.ts. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Command } from "commander";
import { production } from "../../environments/example";
import { hasActionHandler } from "../../lab/docs/reference-commands";
import { createProgram } from "../../scripts/registry";
import { fullSubcommandName } from "../../scripts/command/invocation";
import { withRealMachines } from "../environments/support/real-machines";
import { environment } from "../jobs/support/example-environment";
import type { Outcome } from "./support/offline-cli";

function runOffline(input: typeof production, lines: readonly string[]): Record<string, Outcome> {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-example-"));
  const [file, output] = ["environment.json", "outcomes.json"].map((name) => join(folder, name));
  const backend = { kind: "local", folder: "state" };
  writeFileSync(file, JSON.stringify({ ...input, name: "example-guard", backend }));
  const credentials = ["VAULT_TOKEN", "NOMAD_TOKEN", "CONSUL_HTTP_TOKEN", "API_TOKEN", "ALERT_TOKEN"];
  const env = { ...Object.fromEntries(credentials.map((name) => [name, "token"])), NOMAD_CACERT: file, GVFX_ENV: file };
  try {
    const args = ["--require", "tsx/cjs", join(__dirname, "support/offline-cli.ts"), JSON.stringify(lines), output];
    execFileSync(process.execPath, args, { env, stdio: "pipe", timeout: 110_000 });
    return JSON.parse(readFileSync(output, "utf8")) as Record<string, Outcome>;
  } finally {
    rmSync(folder, { recursive: true });
  }
}

const ARGUMENTS: Readonly<Record<string, string>> = {
  logs: "gvfx-api",
  exec: "server-1 true",
  deploy: "--yes",
  rotate: "gossip-key",
  "secrets put": "ALERT_TOKEN",
  "secrets rotate": "API_TOKEN",
  "secrets restart": "gvfx-api",
  "kit create": "none.age",
  "kit restore": "none.age",
  "kit keys": "none.age",
  "images push": "--source .",
  "images resolve": "backend=1",
  "images mirror": `--role backend --from origin.invalid/image@sha256:${"a".repeat(64)}`,
  "lease give": "nomad",
  "data validate": "none.zip --against nomad",
  "data diff": "none.zip --against nomad",
  "data export": "--from legacy",
  "data import": "none.zip --to nomad",
  "data close-runs": "--on nomad",
  "hcp init": "--agent-pool pool",
  "review touched": "none",
  "review diff": "none",
  "review comment": "--number 1",
  "lab logs": "server-1",
  "lab exec": "server-1 true",
  "lab break": "kill server-1",
};
/** Commands that are not run: they write into the checkout, start local tools or take their address as an argument. */
const NOT_RUN = ["preview", "render", "docs", "images build", "drill report"];
/**
 * Commands that fail for another reason: doctor lists the values, init reads no environment, and the others need a lab,
 * GitHub, HCP Terraform, a snapshot or a kit.
 */
const OTHER_ENDING = /^(doctor|init|lab|review|hcp|data validate|kit (restore|keys))\b/;

const namesBelow = (command: Command): string[] => [
  ...(command.parent && (command.commands.length === 0 || hasActionHandler(command))
    ? [fullSubcommandName(command)]
    : []),
  ...command.commands.flatMap(namesBelow),
];

test("with the unedited example environment, every command fails before it opens a connection or starts a program", () => {
  const lines = namesBelow(createProgram(() => environment))
    .filter((name) => !NOT_RUN.includes(name))
    .map((name) => `${name} ${ARGUMENTS[name] ?? ""}`.trim());
  const outcomes = runOffline(production, lines);
  expect(lines.flatMap((line) => outcomes[line].attempts.slice(0, 1).map((first) => `${line}: ${first}`))).toEqual([]);
  expect(lines.filter((line) => outcomes[line].problem !== "worked-example" && !OTHER_ENDING.test(line))).toEqual([]);
});

test("commands that use only local files or public images run with the example environment", () => {
  const outcomes = runOffline(production, ["data validate a.zip", "data diff a.zip b.zip", "images resolve convex=1"]);
  expect(Object.values(outcomes).map(({ problem }) => problem)).not.toContain("worked-example");
  expect(outcomes["images resolve convex=1"].attempts).toEqual([expect.stringContaining("ghcr.io")]);
});

test("if only the legacy host still has the example's address, commands contact the cluster but not that host", () => {
  const lines = ["perf --side legacy", "data coverage --side legacy", "secrets check"];
  const outcomes = runOffline({ ...withRealMachines(production), legacy: production.legacy }, lines);
  expect(JSON.stringify(outcomes)).not.toContain(production.legacy.host.tailnetAddress);
  expect(outcomes["secrets check"].attempts[0]).toContain("100.80.0.21");
});
