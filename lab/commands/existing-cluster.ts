/** Seeds the lab's pre-existing cluster with Nomad jobs and a Consul key that must survive adoption by the platform. */
import { EXISTING_HOST_VOLUME_NAME } from "../constructs/existing";
import { EXTRA_CLIENT_MACHINE } from "../constructs/members";
import { containerName } from "../constructs/names";
import { loadShellScript } from "../../constructs/shell-script";
import { CLUSTER_PORTS } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { pollUntil } from "../../scripts/command/poll";
import { run } from "../../scripts/systems/run";

export const PREEXISTING_CONSUL_KV_PATH = "theirs/greeting";
/** Host path to which the pre-existing sample Nomad job "reports" appends a log line every second. */
export const SAMPLE_NOMAD_JOB_OUTPUT_FOLDER = "/srv/reports";
/** Time allowed for Consul and Nomad to elect leaders, which they do only after the tailnet has assigned addresses. */
const CLUSTER_READY_TIMEOUT = Duration.minutes(3);

/**
 * Starts the Nomad jobs and writes the Consul key that must survive adoption of the cluster. Runs only once, before
 * adoption, because Nomad requires TLS afterwards.
 * @param image any image with a shell that the nodes can pull
 */
export async function seedExistingCluster(env: Environment, consulToken: string, image: string): Promise<string> {
  const node = env.nodes[1].name;
  const script = loadShellScript("lab/commands/seed-existing-cluster.sh", {
    NOMAD_ADDR: `http://${env.nodes[1].tailnetAddress}:${CLUSTER_PORTS.nomadHttp}`,
    SERVERS: env.consul.servers,
    CONSUL_TOKEN: consulToken,
    CONSUL_KEY: PREEXISTING_CONSUL_KV_PATH,
    NODE: node,
    CLIENT: EXTRA_CLIENT_MACHINE,
    VOLUME: EXISTING_HOST_VOLUME_NAME,
    IMAGE: image,
    HOST_PATH: SAMPLE_NOMAD_JOB_OUTPUT_FOLDER,
  });
  const failure = await pollUntil(
    () =>
      run("docker", ["exec", "--interactive", containerName(node), "sh", "-e"], { input: script }).then(
        () => undefined,
        (error: Error) => error,
      ),
    (error) => error === undefined,
    { ms: CLUSTER_READY_TIMEOUT.milliseconds, everyMs: 3_000 },
  );
  if (failure) throw new Error(`${failure.message}\nFix: see npm run gvfx -- lab logs ${node} --unit nomad`);
  return `reports on ${node}, batch on ${EXTRA_CLIENT_MACHINE}`;
}
