/** Real Vault, Nomad and Consul dev servers on loopback, and `gvfx secrets` against them. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Environment } from "../../../../environments/schema";
import type { ProcessEnvVariables } from "../../../../scripts/command/io";
import { secretsCommand, type SecretsDependencies } from "../../../../scripts/keys/secrets/command";
import { parsed } from "../../../command/support/parsed";
import { freePort } from "../../../data/backup/support/postgres-server";

export interface DevServer {
  readonly address: string;
  /** Temporary folder, which `stop` removes. */
  readonly folder: string;
  readonly ca?: string;
  /** Environment variables for the server's own CLI. */
  readonly variables: ProcessEnvVariables;
  stop(): Promise<void>;
}

/** The reason to skip, for `describeUnless`. */
export function missingProgram(name: string): string | undefined {
  return spawnSync(name, ["version"]).status === 0 ? undefined : `${name} is not on PATH`;
}

/** Starts Vault with TLS from a private CA, and the root token "root". */
export async function startVault(): Promise<DevServer> {
  const folder = mkdtempSync(join(tmpdir(), "vault-"));
  const listen = `127.0.0.1:${await freePort()}`;
  mkdirSync(join(folder, "tls"));
  const flags = ["-dev-no-store-token", "-dev-root-token-id=root", `-dev-listen-address=${listen}`];
  const tls = ["-dev-tls", `-dev-tls-cert-dir=${join(folder, "tls")}`];
  const stop = await start("vault", ["server", ...tls, ...flags], "Root Token", folder);
  const [address, caFile] = [`https://${listen}`, join(folder, "tls/vault-ca.pem")];
  const variables = { VAULT_ADDR: address, VAULT_TOKEN: "root", VAULT_CACERT: caFile };
  return { address, folder, ca: readFileSync(caFile, "utf8"), variables, stop };
}

/** Starts Nomad with ACLs that are not bootstrapped yet, and the raw_exec driver. It contacts nothing else. */
export async function startNomad(): Promise<DevServer> {
  const folder = mkdtempSync(join(tmpdir(), "nomad-"));
  const ports = { http: await freePort(), rpc: await freePort(), serf: await freePort() };
  const options = {
    "fingerprint.denylist": "env_aws,env_gce,env_azure,env_digitalocean,consul,vault",
    "driver.allowlist": "raw_exec",
  };
  const config = {
    data_dir: join(folder, "data"),
    log_level: "INFO",
    disable_update_check: true,
    ports,
    acl: { enabled: true },
    consul: { address: "127.0.0.1:1", auto_advertise: false, server_auto_join: false, client_auto_join: false },
    client: { options, cpu_total_compute: 1_000 },
  };
  writeFileSync(join(folder, "agent.json"), JSON.stringify(config));
  const args = ["agent", "-dev", `-config=${join(folder, "agent.json")}`];
  const stop = await start("nomad", args, "node registration complete", folder);
  const address = `http://127.0.0.1:${ports.http}`;
  return { address, folder, variables: { NOMAD_ADDR: address }, stop };
}

/** Starts Consul without ACLs. */
export async function startConsul(settings: object = {}): Promise<DevServer> {
  const folder = mkdtempSync(join(tmpdir(), "consul-"));
  const listening = { http: await freePort(), server: await freePort(), serf_lan: await freePort() };
  const ports = { ...listening, serf_wan: -1, dns: -1, grpc: -1, grpc_tls: -1 };
  writeFileSync(join(folder, "agent.json"), JSON.stringify({ ports, disable_update_check: true, ...settings }));
  const args = ["agent", "-dev", `-config-file=${join(folder, "agent.json")}`];
  const stop = await start("consul", args, "Synced node info", folder);
  const address = `http://127.0.0.1:${ports.http}`;
  return { address, folder, variables: { CONSUL_HTTP_ADDR: address }, stop };
}

/** @param ready what the program prints once it serves @returns a function that stops it and removes the folder */
async function start(program: string, args: string[], ready: string, folder: string): Promise<() => Promise<void>> {
  const child = spawn(program, args, { stdio: ["ignore", "pipe", "pipe"], env: { PATH: process.env.PATH } });
  const exited = once(child, "exit");
  let output = "";
  await new Promise<void>((resolve, reject) => {
    for (const stream of [child.stdout, child.stderr])
      stream.on("data", (text) => (output += String(text)).includes(ready) && resolve());
    exited.then(() => reject(new Error(`${program} exited:\n${output}`)), reject);
  });
  return async () => {
    child.kill("SIGINT");
    await exited;
    rmSync(folder, { recursive: true, force: true });
  };
}

/** Runs `gvfx secrets` with the environment's real store. */
export async function gvfxSecrets(
  env: Environment,
  args: readonly string[],
  io: SecretsDependencies,
): Promise<{ readonly status: number; readonly output: string }> {
  const lines: string[] = [];
  const log = (text: string): void => void lines.push(text);
  try {
    await parsed(
      secretsCommand(() => env, { write: log, logError: log, prompt: undefined, ...io }),
      args,
      log,
    );
    return { status: Number(process.exitCode ?? 0), output: lines.join("\n") };
  } finally {
    process.exitCode = undefined;
  }
}

/** .env files whose API_TOKEN is legacy-token-1, and whose BINGX_API_KEY is bingx-1. */
export const DOTENV_FILES: readonly (readonly [string, string])[] = [
  ["saved on Windows", "\uFEFFAPI_TOKEN=legacy-token-1\r\nBINGX_API_KEY=bingx-1\r\n"],
  ["with a stray line", "exchange account\n\nBINGX_API_KEY=bingx-1\nAPI_TOKEN=legacy-token-1\n"],
];
