/** The guardrails that apply to every job. They check the rendered JSON, not the construct that produced it. */
import { DECLARED_SERVICE_PREFIX } from "../../contracts/declared-services";
import { EGRESS_NETWORK, HOST_NETWORK, JOBS, NODE_CLASS } from "../../contracts/services";
import type { Environment } from "../../environments/schema";
import { knownJobFieldsRule, JobFieldTypeError, validJobFieldsRule } from "./fields";
import { workerRequiresLeaseRule } from "./lease";
import {
  checkEachGroup,
  isBatch,
  checkEachTask,
  type JobRule,
  type UnvalidatedGroup,
  type UnvalidatedJob,
} from "./rule";
import { secretsFromStoreRule } from "./secrets";
import { distinctPortsRule, providedPortsRule } from "./ports";
import { providedVolumesRule } from "./volumes";
import { readsOnlyOwnVariablesRule, singleWorkerRule, workerOnlyEnvRule } from "./worker";

/** Returns whether the restart policy omits a field, which Nomad would fill in with its own default. */
function hasIncompleteRestartPolicy({ RestartPolicy }: UnvalidatedGroup): boolean {
  return (["Attempts", "Interval", "Delay", "Mode"] as const).some((field) => RestartPolicy?.[field] === undefined);
}

/** Returns whether a group is a block of `services` without a port. Its health is the state of its task. */
function isPortlessService({ ID = "" }: UnvalidatedJob, { Networks = [] }: UnvalidatedGroup): boolean {
  return ID.startsWith(DECLARED_SERVICE_PREFIX) && !Networks.some((it) => it.ReservedPorts ?? it.DynamicPorts);
}

/** Returns whether a job, group or task has a constraint that only the witness meets. */
function demandsWitness(part: object, environment: Environment | undefined): boolean {
  const witness = new Map([
    ["${node.class}", NODE_CLASS.witness],
    ["${node.unique.name}", environment?.witness.name],
  ]);
  return ((part as UnvalidatedGroup).Constraints ?? []).some(
    ({ LTarget = "", Operand = "=", RTarget = "" }) =>
      ["=", "==", "is"].includes(Operand) && witness.get(LTarget) === RTarget,
  );
}

export const JOB_RULES: readonly JobRule[] = [
  // This rule must come first: the others rely on the field types that it checks.
  validJobFieldsRule,
  knownJobFieldsRule,
  {
    id: "no-witness",
    rule: "Every task group carries `${node.class} != witness`",
    waivable: false,
    defects: [
      "a group without the constraint",
      "the constraint turned round",
      "one group of several without the constraint",
      "the constraint on another attribute",
      "the constraint against another class",
      "a second constraint that demands the witness",
    ],
    check: (job, _secrets, environment) =>
      checkEachGroup(job, (group) => [
        !group.Constraints?.some(
          (c) => c.LTarget === "${node.class}" && c.Operand === "!=" && c.RTarget === NODE_CLASS.witness,
        ) &&
          "has no constraint ${node.class} != witness, so it could be placed on the witness. " +
            'Fix: keep { LTarget: "${node.class}", Operand: "!=", RTarget: "witness" }; a patch extends Constraints with { add: [ … ] }',
        [job, group, ...(group.Tasks ?? [])].some((part) => demandsWitness(part, environment)) &&
          "is constrained to the witness, which runs no jobs. Fix: remove that constraint",
      ]),
  },
  singleWorkerRule,
  workerRequiresLeaseRule,
  workerOnlyEnvRule,
  readsOnlyOwnVariablesRule,
  {
    id: "tailnet-ports",
    rule: "Ports are published on host network `tailnet` only",
    waivable: true,
    defects: [
      "a port on the default network",
      "a port on a public network",
      "the host's network",
      "a group in the host's network",
      "a port mapped by Docker",
      "a privileged task",
    ],
    check: (job) => [
      ...checkEachGroup(job, (group) =>
        (group.Networks ?? [])
          .flatMap((network) => [...(network.DynamicPorts ?? []), ...(network.ReservedPorts ?? [])])
          .map(
            (p) =>
              p.HostNetwork !== HOST_NETWORK &&
              `port ${p.Label} is published on ` +
                `${p.HostNetwork ? `host network "${p.HostNetwork}"` : "the node's default network"}: ` +
                `it could be a public address. Fix: use host network "${HOST_NETWORK}"`,
          ),
      ),
      ...checkEachGroup(job, (group) =>
        (group.Networks ?? []).map(
          (network) =>
            Object.hasOwn(network, "Mode") &&
            "sets a network mode: its tasks could listen on every address of the node. Fix: remove it",
        ),
      ),
      ...checkEachTask(job, ({ Config = {} }) => [
        Config.network_mode !== undefined &&
          // The Docker network for traffic to the exchange (EGRESS_NETWORK) is an allowed `network_mode`: like the
          // default bridge, it publishes only the ports that Nomad specifies.
          Config.network_mode !== EGRESS_NETWORK &&
          `sets network_mode ${JSON.stringify(Config.network_mode)}: it bypasses the host network. Fix: remove it`,
        Config.port_map !== undefined && "uses port_map, which publishes on every address. Fix: use ports",
        Config.privileged === true && "is privileged: it could open any port. Fix: remove it",
      ]),
    ],
  },
  providedVolumesRule,
  providedPortsRule,
  distinctPortsRule,
  secretsFromStoreRule,
  {
    id: "pinned-images",
    rule: "Images are pinned by digest. An unpinned image gets a placeholder digest and cannot be deployed",
    waivable: true,
    defects: ["a mutable tag", "a tag beside a digest", "a tag of an image that is pulled ahead", "no tag at all"],
    check: (job) =>
      checkEachTask(job, (task) => [
        !/^[^@:]+(:\d+\/[^@:]+)?@sha256:[0-9a-f]{64}$/.test(task.Config?.image ?? "") &&
          `image ${task.Config?.image ?? "(none)"} is not pinned by digest: a tag can be moved to another image. ` +
            "Fix: write NAME@sha256:DIGEST, without a tag (docker buildx imagetools inspect NAME:TAG prints the digest)",
      ]),
  },
  {
    id: "checked-services",
    rule: "A service has a health check, a rationale for its timings, and restart, reschedule and update policies, but no hard CPU limit. A batch job has a rationale and a restart policy",
    waivable: true,
    defects: [
      "a service without health check",
      "a check without a timeout",
      "no service",
      "no restart policy",
      "an empty restart policy",
      "a limit on rescheduling",
      "no reschedule policy",
      "no update policy",
      "a service with a hard CPU limit",
      "no reason for the timings",
      "a job of no stated type without a reschedule policy",
      "a batch job without restart policy",
      "a batch job without a reason for its timings",
      "a batch job on every node without restart policy",
    ],
    check: (job) => [
      ...(job.Meta?.rationale?.trim()
        ? []
        : [
            "has no Meta.rationale, which explains its timeouts and update policy. Fix: set rationale in the job's spec",
          ]),
      ...checkEachGroup(job, (group) => [
        ...(group.Services ?? []).map(
          (service) =>
            !service.Checks?.length &&
            `service ${service.Name} has no health check: it would receive traffic while unhealthy. Fix: add a check`,
        ),
        ...(group.Services ?? []).flatMap((service) =>
          (service.Checks ?? []).map(
            ({ Timeout, Interval }) =>
              !(Timeout && Interval) &&
              `service ${service.Name}: a check lacks its interval or timeout, so Nomad would refuse the job. Fix: set both`,
          ),
        ),
        hasIncompleteRestartPolicy(group) &&
          "has no complete restart policy: Nomad's default gives up after a few attempts. Fix: set every field",
        // The continuous backup job needs no Consul service, because it has no callers. Instead of a health check, the
        // guardian job monitors the age of the latest recovery point.
        !isBatch(job) &&
          job.ID !== JOBS.backupStream &&
          !isPortlessService(job, group) &&
          !group.Services?.length &&
          "registers no service, so nothing checks it. Fix: add a service with a check to the group",
        !isBatch(job) &&
          (group.Tasks ?? []).some((task) => task.Config?.cpu_hard_limit) &&
          "has a hard CPU limit: throttling would delay its health checks and lease renewals. Fix: remove cpu_hard_limit",
        !isBatch(job) && Object.keys(group.Update ?? {}).length === 0 && "has no update policy. Fix: add one",
        !isBatch(job) &&
          job.Type !== "system" &&
          !group.ReschedulePolicy?.Unlimited &&
          "has no unlimited reschedule policy: it would stay down after a long outage. Fix: set one",
      ]),
    ],
  },
  {
    id: "quiet-templates",
    rule: "Templates and Vault blocks use change_mode noop",
    waivable: true,
    defects: ["a template that restarts", "a template that runs a script", "a Vault token that restarts"],
    check: (job) =>
      checkEachTask(job, (task) => [
        task.Vault !== undefined &&
          task.Vault.ChangeMode !== "noop" &&
          `vault change_mode is ${task.Vault.ChangeMode}: a renewed token would restart it unexpectedly. Fix: use noop`,
        ...(task.Templates ?? []).map(
          (t) =>
            t.ChangeMode !== "noop" &&
            `template ${t.DestPath} has change_mode ${t.ChangeMode}: a rotated secret would reach the task before gvfx restarts the jobs in order. Fix: use noop`,
        ),
      ]),
  },
];

/**
 * Returns a job's violations of all rules, each prefixed with the rule's ID. If a field has the wrong type, only that
 * violation is returned.
 */
export function jobViolations(...args: Parameters<JobRule["check"]>): string[] {
  const [job] = args;
  const violationsOf = (rule: JobRule): string[] =>
    rule.check(...args).map((message) => `[${rule.id}] ${job.ID}: ${message}`);
  try {
    return JOB_RULES.flatMap(violationsOf);
  } catch (error) {
    if (error instanceof JobFieldTypeError) return [`[${validJobFieldsRule.id}] ${job.ID}: ${error.message}`];
    throw error;
  }
}
