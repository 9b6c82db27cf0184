/**
 * Runs shell scripts on nodes with the system's ssh, using the operator's keys, agent and jump hosts. Host keys are
 * pinned by the environment.
 */
import { quoteShellWord } from "../../contracts/shell";
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdtempSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { Duration, type Port } from "../../contracts/units";
import { refuseExampleHost } from "./example-hosts";
import { SshApprovalWatcher, type SshApprovalPrompt } from "./ssh-approval";
import { allowInDryRun, refuseInDryRun, runGuardedWrite, combineWithClaimRevokedSignal } from "../command/write-guard";
import { quoteServerText } from "../command/plain-text";

/** SSH connection timeout. A direct tailnet connection opens in milliseconds, and a relayed one within two seconds. */
const CONNECT_TIMEOUT = Duration.seconds(5);
/** Number of trailing characters of ssh's standard error to keep. */
const MAX_ERROR_LENGTH = 2_000;
/**
 * Marker that separates the script's output from that of shell startup files. sshd runs every command through the
 * user's shell, and zsh always reads .zshenv.
 */
const OUTPUT_START_MARKER = "GVFX_OUTPUT_BEGINS";

export interface SshTarget {
  /** Name of the node, for messages. */
  readonly name: string;
  readonly user: string;
  readonly host: string;
  readonly port: Port;
  /** Public host key. A machine with another key is refused. */
  readonly hostKey: string;
  /** The private key file; no other key is tried. @default the operator's SSH agent and configuration */
  readonly identityFile?: string;
}

/**
 * Why an SSH command failed: host key mismatch, login denied, Tailscale SSH check not approved, host unreachable, ssh
 * not installed, interrupted, or another cause.
 */
export type SshFailureReason = "host-key" | "denied" | "approval" | "unreachable" | "no-ssh" | "interrupted" | "other";

export class SshFailure extends Error {
  constructor(
    readonly reason: SshFailureReason,
    message: string,
  ) {
    super(message);
    this.name = "SshFailure";
  }
}

export interface RunScriptOptions {
  /**
   * Environment of the ssh process, which locates its agent, home directory and PATH.
   * @default this process's environment
   */
  readonly variables?: Readonly<Record<string, string | undefined>>;
  readonly signal?: AbortSignal;
  /** Receives each output line as it arrives. `reply` writes a line to the script's standard input. */
  readonly onLine?: (line: string, reply: (line: string) => void) => void;
  /** Passes the output only to `onLine` and returns none, for output of unlimited size. @default false */
  readonly discardOutput?: boolean;
  /** Gets what the login shell's startup files printed, if anything. It is never part of the script's output. */
  readonly onStartupOutput?: (text: string) => void;
  /** How to show a Tailscale SSH approval URL. @default this process's terminal */
  readonly checkPrompt?: SshApprovalPrompt;
}

/**
 * Remote command that runs a script from standard input; valid in any login shell. Runs as root if passwordless sudo is
 * available, because other users cannot read much on a node.
 */
const REMOTE_SHELL = `sh -c 'if [ "$(id -u)" -ne 0 ] && sudo -n true 2>/dev/null; then exec sudo -n sh -s; else exec sh -s; fi'`;

/**
 * Returns the arguments for ssh. `HostKeyAlias` makes the pinned key independent of address and port.
 * @param command the remote command; it shows in the node's process list, so it must not contain secrets
 */
export function buildSshArguments(target: SshTarget, knownHosts: string, command = REMOTE_SHELL): string[] {
  refuseExampleHost(target.host);
  const type = target.hostKey.split(" ")[0];
  const settings: Readonly<Record<string, string>> = {
    // Older OpenSSH releases lack some of the options below. Ignore every unknown option ("*"), because this setting
    // overrides any IgnoreUnknown list in the operator's SSH configuration.
    IgnoreUnknown: "*",
    BatchMode: "yes",
    // Override an operator's configuration that starts tmux at login or only opens tunnels, so that the command runs.
    RemoteCommand: "none",
    SessionType: "default",
    StdinNull: "no",
    ForkAfterAuthentication: "no",
    ConnectTimeout: `${CONNECT_TIMEOUT.seconds}`,
    StrictHostKeyChecking: "yes",
    HostKeyAlias: target.name,
    UserKnownHostsFile: knownHosts,
    GlobalKnownHostsFile: "/dev/null",
    KnownHostsCommand: "none",
    // A server has several host keys, so request the pinned type. RSA keys sign with SHA-2.
    HostKeyAlgorithms: type === "ssh-rsa" ? "rsa-sha2-512,rsa-sha2-256" : type,
    CheckHostIP: "no",
    UpdateHostKeys: "no",
    VerifyHostKeyDNS: "no",
    // Disable connection sharing: an existing connection was not verified against the pinned host key.
    ControlPath: "none",
    ControlMaster: "no",
    ClearAllForwardings: "yes",
    PermitLocalCommand: "no",
    ServerAliveInterval: "5",
    ServerAliveCountMax: "2",
    // Keep the log level at INFO: a quieter one would hide SSH banners, which carry Tailscale's approval URL.
    LogLevel: "INFO",
    ...(target.identityFile === undefined ? {} : { IdentityFile: target.identityFile, IdentitiesOnly: "yes" }),
  };
  return [
    "-T",
    "-p",
    `${target.port}`,
    "-l",
    target.user,
    ...Object.entries(settings).flatMap(([name, value]) => ["-o", `${name}=${value}`]),
    "--",
    target.host,
    command,
  ];
}

/**
 * Runs a script with `sh` on the node and returns its lines of output.
 * @throws SshFailure when it did not run to its end
 */
export async function runScript(target: SshTarget, script: string, options: RunScriptOptions = {}): Promise<string[]> {
  // Prepare synchronously, so that ssh starts before the caller's other requests occupy the event loop.
  const folder = mkdtempSync(join(tmpdir(), "gvfx-ssh-"));
  try {
    const knownHosts = join(folder, "known_hosts");
    writeFileSync(knownHosts, `${target.name} ${target.hostKey}\n`, { mode: 0o600 });
    const signal = combineWithClaimRevokedSignal(options.signal);
    return await runGuardedWrite(
      () => run(target, buildSshArguments(target, knownHosts), script, { ...options, signal }),
      `run a script on ${target.name}`,
    );
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

function run(
  target: SshTarget,
  args: readonly string[],
  script: string,
  { signal, onLine, discardOutput, onStartupOutput, variables, checkPrompt }: RunScriptOptions,
): Promise<string[]> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) return reject(new SshFailure("interrupted", `${target.name} was not contacted: interrupted`));
    const ssh = spawn("ssh", args, {
      stdio: ["pipe", "pipe", "pipe"],
      ...(variables ? { env: { ...variables } } : {}),
    });
    const lines: string[] = [];
    let begun = false;
    let stderr = "";
    const stop = (): void => {
      ssh.kill("SIGTERM");
      // A jump host's proxy process may outlive ssh and keep its pipes open, so close them rather than wait.
      for (const pipe of ssh.stdio) pipe?.destroy();
      reject(unapproved() ?? new SshFailure("interrupted", `${target.name} did not answer in time`));
    };
    const check = new SshApprovalWatcher(target.name, stop, checkPrompt);
    const unapproved = (): SshFailure | undefined =>
      !begun && check.failure ? new SshFailure("approval", check.failure) : undefined;
    signal?.addEventListener("abort", stop, { once: true });

    // Ignore write errors from a closed connection; the exit status reports the failure.
    ssh.stdin.on("error", () => undefined);
    ssh.stderr.setEncoding("utf8").on("data", (chunk: string) => {
      if (!begun) check.read(chunk);
      // Discard what was printed before the script started, such as a login banner: it does not explain a failure.
      stderr = (stderr + chunk).split(`${OUTPUT_START_MARKER}\n`).at(-1)!.slice(-MAX_ERROR_LENGTH);
    });
    createInterface({ input: ssh.stdout }).on("line", (line) => {
      if (!begun && line === OUTPUT_START_MARKER) {
        begun = true;
        const startup = lines.splice(0).join("\n");
        if (startup !== "") onStartupOutput?.(startup);
        return;
      }
      if (!begun || !discardOutput) lines.push(line);
      if (begun) onLine?.(line, (reply) => void ssh.stdin.write(`${reply}\n`));
    });
    ssh.once("error", (error: NodeJS.ErrnoException) => {
      signal?.removeEventListener("abort", stop);
      reject(
        new SshFailure(
          error.code === "ENOENT" ? "no-ssh" : "other",
          error.code === "ENOENT" ? "ssh is not installed on this machine" : error.message,
        ),
      );
    });
    ssh.once("close", (status) => {
      signal?.removeEventListener("abort", stop);
      if (status !== 0) reject(unapproved() ?? classifySshFailure(target, status, stderr));
      else if (begun) resolve(lines);
      else reject(new SshFailure("other", `the login shell on ${target.name} exited without running the command`));
    });
    ssh.stdin.write(`printf '\\n%s\\n' ${OUTPUT_START_MARKER}; echo ${OUTPUT_START_MARKER} >&2\n` + script);
    // Keep standard input open only if `onLine` may reply. Otherwise close it, so that the script does not wait for
    // EOF.
    if (!onLine) ssh.stdin.end();
  });
}

/**
 * Prompts the operator to approve SSH logins, if Tailscale SSH's check mode requires it. Call it before Terraform logs
 * in, because Terraform's SSH client cannot show the approval URL.
 * @throws SshFailure only for a check that was not approved; Terraform reports any other problem
 */
export async function promptForTailscaleSshApproval(
  targets: readonly SshTarget[],
  options: RunScriptOptions = {},
): Promise<void> {
  const results = await Promise.allSettled(
    targets.map((target) => allowInDryRun("read", () => runScript(target, "", options))),
  );
  for (const result of results)
    if (result.status === "rejected" && result.reason instanceof SshFailure && result.reason.reason === "approval")
      throw result.reason;
}

/**
 * Runs a command on a node, attached to this process's standard streams.
 * @param command the program and its arguments; they show in the node's process list, so they must not contain secrets
 * @returns the command's exit status
 */
export async function runInteractive(
  target: SshTarget,
  command: readonly string[],
  { terminal, program = "ssh" }: { readonly terminal: boolean; readonly program?: string },
): Promise<number> {
  refuseInDryRun(`run a command on ${target.name}`);
  const folder = mkdtempSync(join(tmpdir(), "gvfx-ssh-"));
  try {
    const knownHosts = join(folder, "known_hosts");
    writeFileSync(knownHosts, `${target.name} ${target.hostKey}\n`, { mode: 0o600 });
    const [, ...args] = buildSshArguments(target, knownHosts, wrapWithSudo(command.map(quoteShellWord).join(" ")));
    const ssh = spawn(program, [terminal ? "-t" : "-T", ...args], { stdio: "inherit" });
    return await new Promise((resolve, reject) => {
      ssh.once("error", reject);
      ssh.once("close", (status) => resolve(status ?? 1));
    });
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/**
 * Wraps a command to run as root if passwordless sudo is available. The command is passed as an argument, which leaves
 * standard input free.
 */
export function wrapWithSudo(command: string): string {
  return `sh -c ${quoteShellWord('if [ "$(id -u)" -ne 0 ] && sudo -n true 2>/dev/null; then exec sudo -n sh -c "$1"; else exec sh -c "$1"; fi')} sh ${quoteShellWord(command)}`;
}

const ERROR_PATTERNS: readonly (readonly [RegExp, SshFailureReason])[] = [
  [
    /host key verification failed|remote host identification has changed|no matching host key type|no .* host key is known/i,
    "host-key",
  ],
  [/permission denied|too many authentication failures|no more authentication methods/i, "denied"],
  [
    /timed out|connection refused|no route to host|network is unreachable|could not resolve|connection closed|connection reset|name or service not known/i,
    "unreachable",
  ],
];

/** Classifies a failed ssh run by its exit status and error output. @param status null if a signal ended the process */
export function classifySshFailure(target: SshTarget, status: number | null, stderr: string): SshFailure {
  // Status 255 is ssh's own error; any other status comes from the remote command.
  const reason = status === 255 ? (ERROR_PATTERNS.find(([pattern]) => pattern.test(stderr))?.[1] ?? "other") : "other";
  const ofJumpHost = status === 255 ? describeJumpHostFailure(target, stderr) : undefined;
  if (ofJumpHost) return new SshFailure(reason === "unreachable" ? reason : "other", ofJumpHost);
  if (reason === "host-key") {
    const shown = /SHA256:[A-Za-z0-9+/]+/.exec(stderr)?.[0] ?? "a key of another type";
    return new SshFailure(reason, `${target.name} shows ${shown}, not ${hostKeyFingerprint(target.hostKey)}`);
  }
  const last = stderr.trim().split("\n").at(-1)?.trim();
  return new SshFailure(reason, last ? quoteServerText(last) : `ssh to ${target.name} exited with status ${status}`);
}

/** Returns an error message if ssh's output shows that the jump host failed, rather than the target node. */
function describeJumpHostFailure({ name }: SshTarget, stderr: string): string | undefined {
  const lines = stderr.trim().split(/\r?\n/);
  const closed = lines.findIndex((line) => /^kex_exchange_identification: |by UNKNOWN port 65535/.test(line));
  const keyOwner = /host key (?:is known )?for (\S+) (?:has changed|and you have)/i.exec(stderr)?.[1];
  if (keyOwner !== undefined && keyOwner.toLowerCase() !== name.toLowerCase())
    return (
      `the host key of the jump host ${keyOwner} is not the one in your known_hosts, so ${name} was not reached. ` +
      "Fix: verify that key on the jump host's console, then update known_hosts"
    );
  return closed > 0 && stderr.includes("UNKNOWN port 65535")
    ? `the connection through the jump host of ${name} failed: ${quoteServerText(lines.slice(Math.max(0, closed - 2), closed).join(" "))}`
    : undefined;
}

/** Returns a host key's SHA-256 fingerprint, in the format of `ssh-keygen -l`. */
export function hostKeyFingerprint(hostKey: string): string {
  return `SHA256:${createHash("sha256")
    .update(Buffer.from(hostKey.split(" ")[1] ?? "", "base64"))
    .digest("base64")
    .replace(/=+$/, "")}`;
}
