/** Implements the operations of an outage test against the local lab. */
import { setTimeout as pause } from "node:timers/promises";
import type { Environment } from "../../../environments/schema";
import { connect } from "../../../scripts/systems/connect";
import { createLabFaultInjector } from "../break/command";
import { LabDockerClient } from "../../systems/docker";
import { readSecretValue } from "../../../scripts/systems/secrets";
import { sendLightTraffic } from "../load/light-traffic";
import { listLabMachines, publishedPortUrl } from "../../systems/machines";
import { connectToLabNomad } from "../../systems/clients";
import { collectLabStatus } from "../status/collect";
import { runningTasks } from "../../../scripts/health/logs-and-exec/tasks";
import type { OutageTarget, OutageTestOperations, TaskContainer } from "./outage";
import { findLastTemplateRetryTime } from "./template-retries";
import type { Lab } from "../../environments/schema";

/** Number of systemd journal lines to search: twenty minutes' worth if the Nomad agent logs errors continuously. */
const JOURNAL_LINES = 20_000;
/**
 * Number of recent template retry messages to parse from the Nomad agent's log. It exceeds the number that a node's
 * templates can log within the longest retry backoff, so no pending retry is missed.
 */
const RETRY_LINES = 500;

export async function createLabOutageOperations(
  env: Environment,
  lab: Lab,
  write: (line: string) => void,
  engine = new LabDockerClient(),
): Promise<OutageTestOperations> {
  const machines = listLabMachines(env, lab);
  const nodes = machines.filter(({ role }) => role === "node");
  const breaker = createLabFaultInjector(env, lab, engine);
  const nomad = connectToLabNomad(env);
  const gateways = nodes.map((node) => publishedPortUrl(node, env.ports.api));
  // Read the app's API token before the outage, because secrets cannot be read while OpenBao is down.
  const token = await readSecretValue(connect(env), "API_TOKEN");
  const faultsByOutage = new Map<OutageTarget, Awaited<ReturnType<typeof breaker.break>>>();

  const containers = async (): Promise<Map<string, string>> => {
    const lists = await Promise.all(
      nodes.map(({ container }) =>
        engine.inside(container).lines(["ps", "--no-trunc", "--format", "{{.ID}} {{.Names}}"]),
      ),
    );
    return new Map(
      lists
        .flat()
        .map((line) => line.split(" "))
        .map(([id, name]) => [name, id]),
    );
  };
  return {
    write,
    now: Date.now,
    wait: (time, signal) => pause(time.milliseconds, undefined, { signal }).catch(() => undefined),
    status: () => collectLabStatus(env, lab, { engine }),
    tasks: async () => {
      const [allocations, ids, running] = await Promise.all([nomad.allocations(), nomad.jobIds(), containers()]);
      const jobs = await Promise.all(ids.map((id) => nomad.job(id)));
      const lasting = new Set(
        jobs
          .filter(({ type, periodic, stopped }) => (type === "service" || type === "system") && !periodic && !stopped)
          .map(({ id }) => id),
      );
      return runningTasks(allocations, machines)
        .filter(({ job }) => lasting.has(job))
        .flatMap(({ job, node, task, container }): TaskContainer[] => {
          const id = running.get(container);
          return id ? [{ name: `${job} on ${node.name}: ${task}`, id }] : [];
        });
    },
    running: async () => new Set((await containers()).values()),
    startOutage: async (outage) =>
      void faultsByOutage.set(outage, await breaker.break(outage === "nomad-servers" ? "partition" : "stop", [outage])),
    endOutage: async (outage) =>
      void (await breaker.heal(
        faultsByOutage.has(outage) ? { entries: faultsByOutage.get(outage) } : { names: [outage] },
      )),
    traffic: (signal) => sendLightTraffic(gateways, token, signal),
    lastTemplateRetry: async () => {
      const script = `journalctl -u nomad -n ${JOURNAL_LINES} | grep -F '(retry attempt' | tail -n ${RETRY_LINES}`;
      const journals = await Promise.all(
        nodes.map(({ container }) => engine.lines(["exec", container, "sh", "-c", script])),
      );
      return findLastTemplateRetryTime(journals.flat());
    },
  };
}
