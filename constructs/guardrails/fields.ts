/**
 * The allowlist of job fields: those that constructs/nomad/render.ts writes. Nomad silently drops unknown fields, and
 * supports many that would bypass the other rules (host networking, bind mounts, capabilities, task-level services). To
 * allow a field, add it here together with a rule for its values.
 */
import { EGRESS_NETWORK } from "../../contracts/services";
import { checkEachGroup, type JobRule, type UnvalidatedJob } from "./rule";

type Shape =
  | "text"
  | "number"
  | "boolean"
  /** A job field whose value must be one of the strings in `oneOf`. */
  | { readonly oneOf: readonly string[] }
  | { readonly listOf: Shape }
  /** A job field that is an object with arbitrary keys, whose values all match `mapOf`. */
  | { readonly mapOf: Shape }
  | { readonly fields: Readonly<Record<string, Shape>> };

const fields = (known: Readonly<Record<string, Shape>>): Shape => ({ fields: known });
const listOf = (shape: Shape): Shape => ({ listOf: shape });
const mapOf = (shape: Shape): Shape => ({ mapOf: shape });
const oneOf = (...values: readonly string[]): Shape => ({ oneOf: values });

const PORT_FIELDS = fields({ Label: "text", To: "number", HostNetwork: "text", Value: "number" });
const CHECK_FIELDS = fields({
  Name: "text",
  Type: oneOf("http", "tcp"),
  Path: "text",
  PortLabel: "text",
  Interval: "number",
  Timeout: "number",
  CheckRestart: fields({ Limit: "number", Grace: "number" }),
});
const SERVICE_FIELDS = fields({
  Name: "text",
  Provider: oneOf("consul"),
  PortLabel: "text",
  Tags: listOf("text"),
  Checks: listOf(CHECK_FIELDS),
});
const TEMPLATE_FIELDS = fields({
  EmbeddedTmpl: "text",
  DestPath: "text",
  Envvars: "boolean",
  Perms: "text",
  ErrMissingKey: "boolean",
  ChangeMode: "text",
  Wait: fields({ Min: "number", Max: "number" }),
});
const DOCKER_CONFIG_FIELDS = fields({
  image: "text",
  image_pull_timeout: "text",
  network_mode: oneOf(EGRESS_NETWORK),
  dns_servers: listOf("text"),
  entrypoint: listOf("text"),
  command: "text",
  args: listOf("text"),
  ports: listOf("text"),
  init: "boolean",
  sysctl: listOf(
    fields({
      "net.ipv4.tcp_keepalive_time": "text",
      "net.ipv4.tcp_keepalive_intvl": "text",
      "net.ipv4.tcp_keepalive_probes": "text",
      "net.ipv4.tcp_retries2": "text",
    }),
  ),
  cpu_hard_limit: "boolean",
  ulimit: listOf(fields({ nofile: "text" })),
  auth_soft_fail: "boolean",
});

const TASK_FIELDS = fields({
  Name: "text",
  Driver: oneOf("docker"),
  User: oneOf("root", "1000:1000"),
  Config: DOCKER_CONFIG_FIELDS,
  Env: mapOf("text"),
  Templates: listOf(TEMPLATE_FIELDS),
  Vault: fields({ Role: "text", ChangeMode: "text", Env: "boolean", DisableFile: "boolean" }),
  Consul: fields({}),
  Identity: fields({ Name: "text", Env: "boolean", File: "boolean" }),
  Resources: fields({ CPU: "number", MemoryMB: "number", MemoryMaxMB: "number" }),
  KillSignal: "text",
  KillTimeout: "number",
  Lifecycle: fields({ Hook: "text", Sidecar: "boolean" }),
  VolumeMounts: listOf(fields({ Volume: "text", Destination: "text", ReadOnly: "boolean" })),
  LogConfig: fields({ MaxFiles: "number", MaxFileSizeMB: "number" }),
});

const GROUP_FIELDS = fields({
  Name: "text",
  Count: "number",
  Constraints: listOf(fields({ LTarget: "text", Operand: "text", RTarget: "text" })),
  Affinities: listOf(fields({ LTarget: "text", Operand: "text", RTarget: "text", Weight: "number" })),
  Spreads: listOf(fields({ Attribute: "text", Weight: "number" })),
  Scaling: fields({ Min: "number", Max: "number", Enabled: "boolean" }),
  Disconnect: fields({ Replace: "boolean", Reconcile: "text", LostAfter: "number" }),
  Networks: listOf(fields({ DynamicPorts: listOf(PORT_FIELDS), ReservedPorts: listOf(PORT_FIELDS) })),
  Services: listOf(SERVICE_FIELDS),
  RestartPolicy: fields({ Attempts: "number", Interval: "number", Delay: "number", Mode: "text" }),
  ReschedulePolicy: fields({
    Attempts: "number",
    Interval: "number",
    Delay: "number",
    DelayFunction: "text",
    MaxDelay: "number",
    Unlimited: "boolean",
  }),
  Migrate: fields({ MaxParallel: "number", HealthCheck: "text", MinHealthyTime: "number", HealthyDeadline: "number" }),
  Update: fields({
    MaxParallel: "number",
    HealthCheck: "text",
    MinHealthyTime: "number",
    HealthyDeadline: "number",
    ProgressDeadline: "number",
    AutoRevert: "boolean",
    AutoPromote: "boolean",
    Canary: "number",
  }),
  ShutdownDelay: "number",
  Volumes: mapOf(fields({ Name: "text", Type: oneOf("host"), Source: "text", ReadOnly: "boolean" })),
  EphemeralDisk: fields({ SizeMB: "number", Sticky: "boolean", Migrate: "boolean" }),
  Tasks: listOf(TASK_FIELDS),
});

/** Every field that a job may have, with its type. */
export const JOB_FIELDS: Shape = fields({
  ID: "text",
  Name: "text",
  Type: oneOf("service", "system", "batch", "sysbatch"),
  Region: "text",
  Namespace: "text",
  Datacenters: listOf("text"),
  Priority: "number",
  Meta: mapOf("text"),
  Periodic: fields({
    Enabled: "boolean",
    Spec: "text",
    Specs: listOf("text"),
    SpecType: "text",
    ProhibitOverlap: "boolean",
    TimeZone: "text",
  }),
  TaskGroups: listOf(GROUP_FIELDS),
});

/** Thrown when a job field has the wrong type, which prevents the other rules from checking the job. */
export class JobFieldTypeError extends Error {}

/**
 * Returns a violation for each field or enumerated value that `shape` does not allow.
 * @throws Misshapen if a value has the wrong type
 */
function findDisallowedFields(shape: Shape, value: unknown, where: string): string[] {
  const typeError = (expected: string): JobFieldTypeError =>
    new JobFieldTypeError(
      `${where} is ${JSON.stringify(value)?.slice(0, 40)}, not ${expected}: the guardrails cannot check it. Fix: create the job with NomadJob`,
    );
  if (typeof shape === "string") {
    if (typeof value !== (shape === "text" ? "string" : shape))
      throw typeError(`a ${shape === "text" ? "string" : shape}`);
    return [];
  }
  if ("oneOf" in shape)
    return shape.oneOf.includes(value as string)
      ? []
      : [`${where} is ${JSON.stringify(value)}: the guardrails cannot check it. Fix: use ${shape.oneOf.join(" or ")}`];
  if ("listOf" in shape) {
    if (!Array.isArray(value)) throw typeError("a list");
    return value.flatMap((item: unknown, index) => findDisallowedFields(shape.listOf, item, `${where}[${index}]`));
  }
  if (typeof value !== "object" || value === null || Array.isArray(value)) throw typeError("an object");
  return Object.entries(value).flatMap(([key, child]) => {
    const path = where ? `${where}.${key}` : key;
    if ("mapOf" in shape) return findDisallowedFields(shape.mapOf, child, path);
    if (Object.hasOwn(shape.fields, key)) return findDisallowedFields(shape.fields[key], child, path);
    return [
      `${path} is not an allowed field: ` +
        `Nomad may silently ignore it, or it may bypass the guardrails. ` +
        `Fix: remove it, or allow it in constructs/guardrails/fields.ts and add a rule for it`,
    ];
  });
}

/** Guardrail: a job uses only the fields in JOB_FIELDS, with values of the right type, and its tasks run in Docker. */
export const knownJobFieldsRule: JobRule = {
  id: "known-fields",
  rule: "A job uses only allowed fields, with values of the right type, and its tasks run in Docker",
  defects: [
    "a field of the job that Nomad does not know",
    "a field in another case, which Nomad takes",
    "a field of the group that Nomad ignores",
    "a network of the host's mode",
    "a network of a task",
    "another driver",
    "a bind mount",
    "an added capability",
    "the host's processes",
    "a device",
    "a task that is privileged",
    "a service of a task",
    "a service in the mesh",
    "a check that runs a script",
    "a template from a file",
    "a volume that is no host volume",
    "a text where a number belongs",
    "no group",
  ],
  check: (job: UnvalidatedJob) => [
    ...findDisallowedFields(JOB_FIELDS, job, ""),
    ...(job.TaskGroups?.length
      ? []
      : ["TaskGroups is empty: there is nothing to run or check. Fix: create the job with NomadJob"]),
    ...checkEachGroup(job, (group) => [
      !group.Tasks?.length && "has no task: there is nothing to run or check. Fix: create the job with NomadJob",
    ]),
  ],
};

/** @deprecated Use {@link JobFieldTypeError}. */
export { JobFieldTypeError as Misshapen };
/** @deprecated Use {@link knownJobFieldsRule}. */
export { knownJobFieldsRule as knownFields };
