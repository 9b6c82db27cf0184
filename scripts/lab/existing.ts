/** Seeds the lab's pre-existing cluster with Nomad jobs and a Consul key that must survive adoption by the platform. */
import { FOREIGN_VOLUME } from "../../constructs/lab/existing";
import { CLIENT } from "../../constructs/lab/members";
import { containerName } from "../../constructs/lab/names";
import { CLUSTER_PORTS } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { pollUntil } from "../command/poll";
import { run } from "../systems/run";

export const FOREIGN_KEY = "theirs/greeting";
/** Host path that the job "reports" mounts. The job appends to a log there every second. */
export const FOREIGN_PATH = "/srv/reports";
/** Time allowed for Consul and Nomad to elect leaders, which they do only after the tailnet has assigned addresses. */
const READY_WITHIN = Duration.minutes(3);

/**
 * Returns the HCL of two non-platform jobs by name. Both use features that the platform's agent configuration forbids.
 */
function foreignJobs(node: string, image: string): Readonly<Record<string, string>> {
  const onRack = (rack: string): string => `constraint {
    attribute = "\${meta.rack}"
    value = "${rack}"
  }`;
  return {
    reports: `job "reports" {
  ${onRack(node)}
  group "reports" {
    volume "shared" {
      type = "host"
      source = "${FOREIGN_VOLUME}"
    }
    task "write" {
      driver = "docker"
      user = "root"
      config {
        image = "${image}"
        entrypoint = ["/bin/sh", "-c", "while :; do date +%s >>/reports/log; sleep 1; done"]
        volumes = ["${FOREIGN_PATH}:/reports"]
      }
    }
  }
}`,
    batch: `job "batch" {
  ${onRack(CLIENT)}
  task "sleep" {
    driver = "raw_exec"
    config {
      command = "/bin/sleep"
      args = ["infinity"]
    }
  }
}`,
  };
}

/**
 * Starts the non-platform jobs and writes the Consul key. Runs only once: after adoption, Nomad requires TLS.
 * @param image any image with a shell that the nodes can pull
 */
export async function startForeignWork(env: Environment, consulToken: string, image: string): Promise<string> {
  const node = env.nodes[1].name;
  const done = "/var/lib/lab-foreign-work";
  const script = [
    `[ ! -e ${done} ] || exit 0`,
    `export NOMAD_ADDR=http://${env.nodes[1].tailnetAddress}:${CLUSTER_PORTS.nomadHttp}`,
    // Nomad's start_join tries only once, possibly before the machines could reach each other.
    `nomad server join ${env.consul.servers.join(" ")}`,
    `CONSUL_HTTP_TOKEN=${consulToken} consul kv put ${FOREIGN_KEY} hello`,
    ...Object.entries(foreignJobs(node, image)).flatMap(([name, job]) => [
      `nomad job run -detach - <<'JOB'\n${job}\nJOB`,
      `nomad job allocs -t '{{range .}}{{.ClientStatus}}{{end}}' ${name} | grep -q running || waiting=yes`,
    ]),
    `[ -z "$waiting" ] || { echo "the jobs are not running yet" >&2; exit 1; }`,
    `touch ${done}`,
  ].join("\n");
  const failure = await pollUntil(
    () =>
      run("docker", ["exec", "--interactive", containerName(node), "sh", "-e"], { input: script }).then(
        () => undefined,
        (error: Error) => error,
      ),
    (error) => error === undefined,
    { ms: READY_WITHIN.milliseconds, everyMs: 3_000 },
  );
  if (failure) throw new Error(`${failure.message}\nFix: see npm run gvfx -- lab logs ${node} --unit nomad`);
  return `reports on ${node}, batch on ${CLIENT}`;
}
