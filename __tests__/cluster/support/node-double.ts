/**
 * Double of a node. The apply script runs under a real /bin/sh in a temporary folder. The programs that it calls
 * (systemctl, curl, unzip) are small doubles that read and write that folder.
 */
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { PINNED_VERSIONS } from "../../../contracts/versions";
import {
  APPLY_SCRIPT_BODY,
  renderApplyScriptHeader,
  renderApplyScriptVariables,
  type ApplyMode,
  type ApplyTimings,
} from "../../../constructs/cluster/apply/script";
import { bundleText, nodeBundle } from "../../../constructs/cluster/bundle";
import type { ClusterNode } from "../../../constructs/cluster/node";
import { renderOwnershipCheckScript } from "../../../constructs/cluster/ownership-check";
import { Duration } from "../../../contracts/units";
import type { EnvironmentInput } from "../../../environments/schema";
import { cluster, existing, secretsOf, type Cluster } from "./cluster";

/** Short timings for tests. The script counts whole seconds. */
const TIMINGS: ApplyTimings = {
  peerWait: Duration.seconds(1),
  settleWait: Duration.seconds(1),
  answerWait: Duration.seconds(1),
  stable: Duration.seconds(0),
  consulWait: Duration.seconds(1),
  poll: Duration.ms(200),
  switchWait: Duration.seconds(5),
  switchGrace: Duration.seconds(0),
};

const program = (name: string, version: string): string => `#!/bin/sh\necho '${name} v${version}'\n`;
/** Content of the example's archives. Their checksums are in the double's environment. */
export const NOMAD_PROGRAM = program("Nomad", PINNED_VERSIONS.nomad);
const CONSUL_PROGRAM = program("Consul", PINNED_VERSIONS.consul);
const sha256 = (text: string): string => createHash("sha256").update(text).digest("hex");

const SYSTEMCTL = `
case $1 in
  is-active) shift; [ "$1" = --quiet ] && shift; [ -e "$DOUBLE_STATE/active.$1" ] ;;
  is-enabled) echo enabled ;;
  disable) echo "$*" >>"$DOUBLE_STATE/log"; [ "$2" != --now ] || rm -f "$DOUBLE_STATE/active.$3" "$DOUBLE_STATE/expired.$SELF" ;;
  stop) echo "stop $2 $(grep -h ^Kill "$DOUBLE_STATE/../run/systemd/system/$2.d"/* | xargs)" >>"$DOUBLE_STATE/log"; rm -f "$DOUBLE_STATE/active.nomad"; echo '4026 1 /sbin/init' >"$DOUBLE_STATE/processes" ;;
  show) case $3 in KillMode) echo process ;; MainPID) if [ -e "$DOUBLE_STATE/active.\${5%.*}" ]; then echo 7; else echo 0; fi ;; *) cat "$DOUBLE_STATE/unit.$5" ;; esac ;;
  restart)
    echo "restart $2" >>"$DOUBLE_STATE/log"
    rm -f "$DOUBLE_STATE/active.$2"
    [ ! -e "$DOUBLE_STATE/during-restart" ] || sh "$DOUBLE_STATE/during-restart"
    [ ! -e "$DOUBLE_STATE/broken.$2" ] || exit 1
    touch "$DOUBLE_STATE/active.$2"
    [ "$2" != nomad ] || { rm -f "$DOUBLE_STATE/expired.$SELF"; touch "$DOUBLE_STATE/healthy.$SELF"; [ -e "$DOUBLE_STATE/peers.$SELF" ] || printf '[]' >"$DOUBLE_STATE/peers.$SELF"; } ;;
  *)
    echo "$*" >>"$DOUBLE_STATE/log"
    [ "$*" = 'start gvfx-adoption.service' ] || exit 0
    touch "$DOUBLE_STATE/active.$2"
    { sh "$DOUBLE_STATE/../var/lib/gvfx-adoption/watchdog"; rm "$DOUBLE_STATE/active.$2"; } </dev/null >/dev/null 2>&1 9>&- & ;;
esac`;

/** Double of unshare. It also simulates the trial start of the Nomad server. */
const UNSHARE = `
[ "$3" != true ] || exit 0
echo '==> Nomad agent started!'
[ ! -e "$DOUBLE_STATE/trial-error" ] || { cat "$DOUBLE_STATE/trial-error"; exit 1; }
exec sleep 30`;

const PS = `
case $* in
  -e*) cat "$DOUBLE_STATE/processes" ;;
  *unit=*) cat "$DOUBLE_STATE/former-unit" ;;
  *args=*) cut -d ' ' -f 3- "$DOUBLE_STATE/processes" ;;
  *) echo " 4026" ;;
esac`;

const CURL = `
output=
for argument; do
  [ "$previous" != --output ] || output=$argument
  previous=$argument
done
url=$argument
host=\${url#*://}
host=\${host%%[:/]*}
answer() { if [ -n "$output" ]; then cat "$1" >"$output"; else cat "$1"; fi; }
echo "curl $*" >>"$DOUBLE_STATE/commands"
case $url in
  *.zip) [ -e "$DOUBLE_STATE/downloads" ] || exit 22; echo "download $url" >>"$DOUBLE_STATE/log"; case $url in *nomad*) answer "$DOUBLE_STATE/nomad.zip" ;; *) answer "$DOUBLE_STATE/consul.zip" ;; esac ;;
  http://*:4646/*)
    case $* in *PUT*) echo "put $*" >>"$DOUBLE_STATE/log"; exit ;; esac
    case $url in */snapshot*) ! rm "$DOUBLE_STATE/snapshot-refused-once" 2>/dev/null || exit 22 ;; esac
    file=$DOUBLE_STATE/api$(echo "$url" | sed 's|.*:4646/v1||; s|?.*||; s|/|.|g')
    if [ -e "$file" ]; then answer "$file"; else case $* in *dump-header*) cat "$DOUBLE_STATE/refusal" ;; esac; exit 22; fi ;;
  *:8500/v1/agent/self) cat >/dev/null; cat "$DOUBLE_STATE/consul-self" ;;
  *:8500/v1/health/service/*) cat >/dev/null; touch "$DOUBLE_STATE/instances"; answer "$DOUBLE_STATE/instances" ;;
  */v1/status/peers*) [ ! -e "$DOUBLE_STATE/expired.$host" ] || { cat "$DOUBLE_STATE/expired.$host" >&2; exit 60; }; [ -e "$DOUBLE_STATE/peers.$host" ] || exit 7; answer "$DOUBLE_STATE/peers.$host" ;;
  *:8500/v1/status/leader) [ -e "$DOUBLE_STATE/consul" ] || exit 22; echo '"100.64.0.21:8300"' ;;
  *:8500/v1/agent/health/*) cat >>"$DOUBLE_STATE/asked"; [ -e "$DOUBLE_STATE/consul" ] || exit 22 ;;
  */v1/status/leader) [ -e "$DOUBLE_STATE/leader" ] || exit 22; answer "$DOUBLE_STATE/leader" ;;
  */v1/agent/health*) [ -e "$DOUBLE_STATE/healthy.$host" ] || exit 22 ;;
  */v1/metrics*) printf 'nomad_nomad_autopilot_failure_tolerance %s\\n' "$(cat "$DOUBLE_STATE/tolerance")" ;;
  *) exit 3 ;;
esac`;

export class NodeDouble {
  readonly root = mkdtempSync(join(tmpdir(), "node-"));
  readonly stateFolder = join(this.root, "double-state");
  private readonly bin = join(this.root, "bin");
  readonly cluster: Cluster;
  /** The environment name and the CA bundle of the checkout that deploys, if they are not the example's. */
  deployer: { readonly name?: string; readonly ca?: string } = {};

  constructor(
    readonly node: ClusterNode["name"] = "server-1",
    edit: (input: EnvironmentInput) => void = () => undefined,
  ) {
    this.cluster = cluster(
      existing((input) => {
        input.versions.nomad.sha256 = sha256(NOMAD_PROGRAM);
        input.versions.consul.sha256 = sha256(CONSUL_PROGRAM);
        edit(input);
      }),
    );
    mkdirSync(this.stateFolder);
    const tool = (name: string, body: string) => this.write(`bin/${name}`, `#!/bin/sh\n${body}\n`, 0o755);
    tool("systemctl", SYSTEMCTL);
    tool("curl", CURL);
    tool("ps", PS);
    tool("sync", ":");
    for (const name of ["renice", "systemd-run"]) tool(name, `echo "${name} $*" >>"$DOUBLE_STATE/log"`);
    tool("dpkg-query", 'cat "$DOUBLE_STATE/package"');
    tool("unshare", UNSHARE);
    tool("journalctl", "echo journal of nomad");
    this.set("consul-self", JSON.stringify({ Config: { NodeName: node } }));
    this.set("processes", "4026 1 /sbin/init\n");
    tool("id", "echo 0");
    tool("chown", ":");
    tool("useradd", 'echo "useradd $*" >>"$DOUBLE_STATE/log"');
    tool("unzip", 'cp "$3" "$6/$4"');
    this.set("nomad.zip", NOMAD_PROGRAM);
    this.set("consul.zip", CONSUL_PROGRAM);
    this.set("consul");
    this.write("usr/local/bin/nomad", NOMAD_PROGRAM, 0o755);
    this.write("usr/local/bin/consul", CONSUL_PROGRAM, 0o755);
    this.write("etc/consul.d/gossip.key", "a2V5LWtleS1rZXkta2V5LWtleS1rZXkta2V5LWtleSE=\n");
    this.write("etc/consul.d/ca.pem", "CONSUL AUTHORITY\n");
  }

  get self(): ClusterNode {
    return this.cluster.all.find(({ name }) => name === this.node)!;
  }

  /** Writes a file on the node. `path` has no leading slash. */
  write(path: string, content: string, mode = 0o644): void {
    const at = join(this.root, path);
    mkdirSync(dirname(at), { recursive: true });
    writeFileSync(at, content);
    chmodSync(at, mode);
  }
  read(path: string): string {
    return readFileSync(join(this.root, path), "utf8");
  }
  delete(path: string): void {
    rmSync(join(this.root, path));
  }
  has(path: string): boolean {
    return existsSync(join(this.root, path));
  }

  /** Sets a piece of simulated state that the doubles read. */
  set(fact: string, value = ""): void {
    writeFileSync(join(this.stateFolder, fact), value);
  }
  unset(fact: string): void {
    rmSync(join(this.stateFolder, fact), { force: true });
  }

  /** Simulates a healthy three-server cluster that includes this node. */
  formed(): void {
    const peers = JSON.stringify(this.cluster.all.map(({ address }) => `${address}:4647`));
    for (const { address } of this.cluster.all) {
      this.set(`peers.${address}`, peers);
      this.set(`healthy.${address}`);
    }
    this.set("leader", '"100.64.0.12:4647"');
    this.set("tolerance", "1");
    this.set("active.nomad");
    this.set("active.consul");
  }

  /** Runs the script; `edit` changes the delivered bundle's text. */
  async run(mode: ApplyMode, edit: (bundle: string) => string = (text) => text, timings: Partial<ApplyTimings> = {}) {
    const { all } = this.cluster;
    const { env, secrets } = this.deployment();
    const files = nodeBundle(env, this.self, all, secrets).map((file) => ({
      ...file,
      path: this.root + file.path,
    }));
    this.write(".gvfx-rollout/bundle", edit(bundleText(files)));
    const script = [
      renderApplyScriptHeader(mode),
      renderApplyScriptVariables(env, this.self, all, { ...TIMINGS, ...timings }, this.root),
      APPLY_SCRIPT_BODY,
    ].join("\n");
    return this.shell(script);
  }

  /** Runs the read-only check that precedes every change of a deploy. */
  async checkOwnership() {
    const { env, secrets } = this.deployment();
    return this.shell(`cd ${this.root}\n${renderOwnershipCheckScript(env, this.node, secrets.caCertPem, this.root)}`);
  }

  private deployment() {
    const [{ env }, secrets] = [this.cluster, secretsOf(this.self)];
    const { name = env.name, ca = secrets.caCertPem } = this.deployer;
    return { env: { ...env, name }, secrets: { ...secrets, caCertPem: ca } };
  }

  /** Runs any script on the node. */
  async shell(script: string) {
    this.unset("log");
    const shell = spawn("/bin/sh", ["-s"], {
      env: { PATH: `${this.bin}:/usr/bin:/bin`, DOUBLE_STATE: this.stateFolder, SELF: this.self.address },
    });
    let [stdout, stderr] = ["", ""];
    shell.stdout.on("data", (chunk: Buffer) => (stdout += chunk.toString()));
    shell.stderr.on("data", (chunk: Buffer) => (stderr += chunk.toString()));
    shell.stdin.on("error", () => undefined).end(script);
    const status = await new Promise<number | null>((ended) => shell.on("close", ended));
    const log = existsSync(join(this.stateFolder, "log"))
      ? readFileSync(join(this.stateFolder, "log"), "utf8").trim().split("\n")
      : [];
    return {
      status,
      output: stdout + stderr,
      stderr,
      log,
      restarts: log.filter((line) => line.startsWith("restart ")).map((line) => line.slice(8)),
    };
  }

  /** Brings the node up to date, in a healthy cluster. */
  async settled(): Promise<this> {
    this.formed();
    const { status, output } = await this.run("turn");
    if (status !== 0) throw new Error(output);
    return this;
  }

  remove(): void {
    rmSync(this.root, { recursive: true });
  }
}
