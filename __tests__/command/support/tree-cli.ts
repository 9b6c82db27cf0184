/**
 * Runs command lines of the real tree without a terminal, and writes what each sent to a file. Every HTTP request goes
 * to a recording double on loopback, and ssh, Terraform and Docker are doubles. It is a process of its own, in a
 * temporary folder, because it replaces Node's HTTP clients.
 */
import { createHash } from "node:crypto";
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import net from "node:net";
import { dirname, join, resolve } from "node:path";
import { Command } from "commander";
import { buildSecretCatalog } from "../../../contracts/secrets";
import { production } from "../../../environments/example";
import { loadEnvironment } from "../../../environments/load";
import { HcpDouble } from "../../../lab/doubles/hcp/server";
import { declareModes, DryRunOption } from "../../../scripts/command/modes";
import { RESTORED_VOLUMES } from "../../../scripts/data/restore/types";
import { createProgram } from "../../../scripts/registry";
import { createCommandActionFactory } from "../../../scripts/systems/command-context";
import { request } from "../../../scripts/systems/http";
import { addHookToListPausedTradingRuns } from "../../../scripts/trading/agent";
import { ConsulKvDouble } from "../../consul/support/kv-double";
import { withRealMachines } from "../../environments/support/real-machines";
import { double, KEYS, type Answer, type Request } from "../../guardian/support/doubles";
import { pinned } from "../../jobs/support/example-environment";
import { addHooks } from "../../../migration/add-on/hooks";

export interface TreeRun {
  readonly lines: readonly (readonly string[])[];
  /** Whether Consul refuses to show the claims. @default false */
  readonly withoutClaims?: boolean;
}

export interface TreeOutcome {
  readonly line: string;
  readonly status: number;
  /** The command's output and error. */
  readonly said: string;
  /** Every request and program call. */
  readonly calls: readonly string[];
  /** The requests, Terraform commands and file changes that write, and the writes that a client refused. */
  readonly writes: readonly string[];
}

const ROOT = join(__dirname, "../../..");
const READS =
  /^(GET|HEAD) |^POST \S+(\/v1\/internal\/acl\/authorize|\/api\/query)$|^PUT \S+\/v1\/txn$|^ssh |^terraform (init|plan|show|output|version|state list)\b/;
/** Caches, logs, the output that a command line requests, and the rules that keep these and the states out of git. */
const WRITABLE =
  /^(calls|engine\/calls|requested\/|dist\/|cdktf\.out|(\.gvfx|state)\/\.gitignore\/|\.gvfx\/(cache|.*logs|tree\/environment\.json)\/)/;

/** The double of ssh runs a restore's scripts in the nodes' folders. Other scripts would call the real machines. */
const PROGRAMS = {
  curl: "exit 7",
  git: "exit 128",
  ssh: `echo "ssh node" >>"$CALLS"
for command; do :; done
[ -z "$RUNS_SCRIPTS" ] || exec sh -c "$command"
printf 'GVFX_OUTPUT_BEGINS\\nfree 1\\n'`,
  terraform: `while [ "\${1#-chdir}" != "$1" ]; do shift; done
echo "terraform $*" >>"$CALLS"
case $1 in
  output) echo '{}' ;;
  show) echo '{"format_version":"1.2","planned_values":{}}' ;;
  version) echo '{"terraform_version":"1.9.0"}' ;;
esac`,
};

const kv = new ConsulKvDouble({ [`${KEYS.evidence}/data-move`]: "pass" });
const record = (call: string): void => writeFileSync(process.env.CALLS!, `${call}\n`, { flag: "a" });

function put(path: string, text: string, mode = 0o644): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text, { mode });
}

/** @returns a function that writes the environment file, with a local backend or HCP Terraform */
function createWorkspace(hcpToken: string): (isHcp: boolean) => void {
  const example = withRealMachines(production);
  const file = {
    ...example,
    name: "tree",
    alerts: { ...example.alerts, deadManUrl: undefined },
    dataPlane: { ...example.dataPlane, backup: {} },
    declined: { offSiteBackup: "a test", deadManSwitch: "a test", recoveryKit: "a test", exchangeAllowlist: "a test" },
    versions: {
      nomad: { ...example.versions!.nomad, version: "2.0.5" },
      consul: { ...example.versions!.consul, version: "1.21.4" },
    },
    nodes: example.nodes.map((node) => ({ ...node, volumesRoot: resolve("nodes", node.name) })),
    images: { ...example.images, lockFile: "images.lock.json" },
    backend: { kind: "local", folder: "state" },
  };
  const backend = {
    kind: "hcp",
    hostname: "hcp.invalid",
    organization: "example-org",
    project: "p",
    workspacePrefix: "p",
  };
  const selectBackend = (isHcp: boolean): void => put("tree.json", JSON.stringify(isHcp ? { ...file, backend } : file));
  cpSync(join(ROOT, "__tests__/data/snapshot/exports/convex-export-2026-08.zip"), "snapshot.zip");
  put("images.lock.json", JSON.stringify(pinned));
  // The form in which HCP Terraform saves a plan.
  put("reviewed.tfplan", JSON.stringify({ run_id: "run-1" }));
  put("secret.txt", "1".repeat(64));
  put("ca.pem", withRealMachines("-----BEGIN"));
  for (const volume of RESTORED_VOLUMES)
    for (const suffix of ["", ".before-restore-20260101T000000Z"])
      put(`nodes/server-1/${volume}${suffix}/data`, "rows");
  put("nodes/server-1/gvfx-restore-01234567/gvfx-restore", "unfinished\n");
  for (const folder of ["nodes/server-2", "local", "engine"]) mkdirSync(folder);
  for (const [name, script] of Object.entries(PROGRAMS)) put(`programs/${name}`, `#!/bin/sh\n${script}\n`, 0o755);
  symlinkSync(join(ROOT, "__tests__/data/restore/doubles/docker.mjs"), "programs/docker");
  for (const name of ["VAULT_TOKEN", "NOMAD_TOKEN", "CONSUL_HTTP_TOKEN", "API_TOKEN", "ALERT_TOKEN"])
    process.env[name] = "token";
  Object.assign(process.env, {
    PATH: `${resolve("programs")}:${process.env.PATH}`,
    CALLS: resolve("calls"),
    DOCKER_DOUBLE: resolve("engine"),
    NOMAD_CACERT: resolve("ca.pem"),
    TFE_TOKEN: hcpToken,
    GVFX_ENV: resolve("tree.json"),
  });
  return selectBackend;
}

function listFiles(folder = "."): string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name);
    if (entry.isSymbolicLink() || WRITABLE.test(`${path}/`)) return [];
    return entry.isDirectory()
      ? listFiles(path)
      : `${path} ${createHash("sha1").update(readFileSync(path)).digest("hex")}`;
  });
}

/** Doubles of Consul, Nomad and Convex: every secret exists, the data has moved, and nothing else is stored. */
function answer(request: Request, { withoutClaims }: TreeRun): Answer {
  const { path, body } = request;
  if (path === "/v1/txn" && /"Verb":"(?!get)/.test(body)) record("a Consul transaction that writes");
  if (withoutClaims && path === `/v1/kv/${KEYS.claims}`) return { status: 403, body: "Permission denied" };
  if (path.startsWith("/v1/kv/") && request.method === "GET") return kv.answer(request);
  if (path === "/version" || path === "/health") return { status: 200, body: "1.0.0" };
  if (path === "/v1/vars") return { status: 200, body: [] };
  const secrets = buildSecretCatalog(loadEnvironment(process.env.GVFX_ENV)).filter((it) =>
    path.endsWith(`/${it.path}`),
  );
  const fields = Object.fromEntries(secrets.map(({ field }) => [field, "0".repeat(64)]));
  if (secrets.length === 0) return { status: 404 };
  return { status: 200, body: { Items: fields, ModifyIndex: 1, data: { data: fields, metadata: { version: 1 } } } };
}

/** Adds three faulty commands, which the test must catch. */
function plant(program: Command): Command {
  const run = createCommandActionFactory(() => loadEnvironment(process.env.GVFX_ENV));
  const erase = async (): Promise<void> => void (await request("http://planted.invalid/data", { method: "DELETE" }));
  const planted = new Command("planted");
  const add = (name: string): Command => declareModes(planted.command(name), "writes");
  add("client").addOption(new DryRunOption("--plan", "")).action(run(erase));
  add("unguarded").addOption(new DryRunOption("--plan", "")).action(erase);
  add("unconfirmed").option("--yes").action(run(erase));
  return program.addCommand(planted);
}

async function main(run: TreeRun, output: string): Promise<void> {
  const [server, hcp] = await Promise.all([double((it) => answer(it, run)), HcpDouble.start({ tls: false })]);
  const workspace = join(dirname(output), "work");
  mkdirSync(workspace);
  process.chdir(workspace);
  const selectBackend = createWorkspace(hcp.token);
  const send = http.request;
  const redirect = (url: string, { method, headers, signal }: http.RequestOptions): http.ClientRequest => {
    const { host, pathname, search } = new URL(url);
    record(`${method} ${host}${pathname}`);
    return send(`${host === "hcp.invalid" ? hcp.address : server.url}${pathname}${search}`, {
      method,
      headers,
      signal,
    });
  };
  for (const client of [http, https]) Reflect.set(client, "request", redirect);
  const connect = net.Socket.prototype.connect;
  Reflect.set(net.Socket.prototype, "connect", function (this: net.Socket, ...args: unknown[]) {
    const [{ host }] = args.flat() as net.TcpNetConnectOpts[];
    if (host !== "127.0.0.1") throw new Error(`the test refuses a connection to ${host}`);
    return Reflect.apply(connect, this, args);
  });
  let said = "";
  for (const stream of [process.stdout, process.stderr]) stream.write = (text) => Boolean((said += text));

  const outcomes: TreeOutcome[] = [];
  for (const args of run.lines) {
    const line = args.join(" ");
    selectBackend(args[0] === "hcp");
    process.env.RUNS_SCRIPTS = line.startsWith("data restore") ? "yes" : "";
    const load = () => loadEnvironment(process.env.GVFX_ENV);
    const program = plant(createProgram(load));
    addHooks(program, load);
    addHookToListPausedTradingRuns(program, load);
    [said, process.exitCode] = ["", 0];
    put("calls", "");
    rmSync("requested", { recursive: true, force: true });
    mkdirSync("requested");
    const before = listFiles();
    const refused: string[] = [];
    // `docs` reads the checkout's pages.
    if (args[0] === "docs") process.chdir(ROOT);
    await program.parseAsync(args, { from: "user" }).catch((error) => {
      [said, process.exitCode] = [said + error.message, error.status ?? 1];
      refused.push(...((error.cause?.writes ?? error.writes ?? []) as string[]).map((it) => `refused: ${it}`));
    });
    process.chdir(workspace);
    const after = listFiles();
    const changed = [...before.filter((it) => !after.includes(it)), ...after.filter((it) => !before.includes(it))];
    const calls = readFileSync("calls", "utf8").split("\n").filter(Boolean);
    const writes = [...calls.filter((call) => !READS.test(call)), ...changed, ...refused];
    outcomes.push({ line, status: Number(process.exitCode), said, calls, writes });
  }
  writeFileSync(output, JSON.stringify(outcomes));
  process.exit(0);
}

void main(JSON.parse(process.argv[2]) as TreeRun, process.argv[3]);
