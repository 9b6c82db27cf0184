/** Converts a job from Nomad's API form to a job specification in HCL. */
import type { ApiConstraint, ApiGroup, ApiJob, ApiPort, ApiService, ApiTask } from "../../../constructs/nomad/api";
import { Duration } from "../../../contracts/units";
import { formatBlock, formatComment, formatMap, formatText, formatValue, quote, type Item } from "./syntax";

/** Maps the text of a template to the HCL expression that reads it from a file. */
export type FileReferences = ReadonlyMap<string, string>;

interface Context {
  /** Path of the field being converted, for error messages. */
  readonly path: string;
  readonly files: FileReferences;
}

type Converter<T> = (value: T, context: Context) => Item[];

/** Marks a field that is its block's label. */
const LABEL = Symbol("label");

/** Maps every field of a Nomad API type to its HCL form, in output order. A string is the name of a plain attribute. */
type Fields<T> = { readonly [K in keyof T]-?: string | typeof LABEL | Converter<NonNullable<T[K]>> };

function unsupported(path: string): never {
  throw new Error(
    `${path} has no HCL form\nThe job file would differ from the job that Terraform submits.\nFix: add it to scripts/build/hcl/job.ts`,
  );
}

function convertBlock<T extends object>(type: string, fields: Fields<T>, object: T, context: Context): string[] {
  for (const key of Object.keys(object)) if (!Object.hasOwn(fields, key)) unsupported(`${context.path}.${key}`);
  const labels = new Set<string>();
  const items: Item[] = [];
  for (const key of Object.keys(fields) as (keyof T & string)[]) {
    const field = fields[key] as string | typeof LABEL | Converter<unknown>;
    const value = object[key];
    if (value === undefined) continue;
    if (field === LABEL) labels.add(quote(String(value)));
    else if (typeof field === "string") items.push({ name: field, expression: formatValue(value) });
    else items.push(...field(value, { ...context, path: `${context.path}.${key}` }));
  }
  if (labels.size > 1) unsupported(`The second name of ${context.path}`);
  return formatBlock([type, ...labels].join(" "), items);
}

function block<T extends object>(type: string, fields: NoInfer<Fields<T>>): Converter<T> {
  return (object, context) => [{ lines: convertBlock(type, fields, object, context) }];
}

function blocks<T extends object>(
  type: string,
  fields: NoInfer<Fields<T>>,
): Converter<readonly T[] | Readonly<Record<string, T>>> {
  return (objects, context) => Object.values(objects).flatMap((object) => block<T>(type, fields)(object, context));
}

function duration(name: string): Converter<number> {
  return (nanoseconds) => [{ name, expression: quote(Duration.ms(nanoseconds / 1e6).toString()) }];
}

function map(name: string): Converter<object> {
  return (entries) => [formatMap(name, entries)];
}

const CONSTRAINT: Fields<ApiConstraint> = { LTarget: "attribute", Operand: "operator", RTarget: "value" };
const PORT: Fields<ApiPort> = { Label: LABEL, Value: "static", To: "to", HostNetwork: "host_network" };

const SERVICE: Fields<ApiService> = {
  Name: "name",
  Provider: "provider",
  PortLabel: "port",
  Tags: "tags",
  Checks: blocks("check", {
    Name: "name",
    Type: "type",
    Path: "path",
    PortLabel: "port",
    Interval: duration("interval"),
    Timeout: duration("timeout"),
    CheckRestart: block("check_restart", { Limit: "limit", Grace: duration("grace") }),
  }),
};

const TASK: Fields<ApiTask> = {
  Name: LABEL,
  Driver: "driver",
  User: "user",
  KillSignal: "kill_signal",
  KillTimeout: duration("kill_timeout"),
  Lifecycle: block("lifecycle", { Hook: "hook", Sidecar: "sidecar" }),
  Config: map("config"),
  Env: map("env"),
  Resources: block("resources", { CPU: "cpu", MemoryMB: "memory", MemoryMaxMB: "memory_max" }),
  VolumeMounts: blocks("volume_mount", { Volume: "volume", Destination: "destination", ReadOnly: "read_only" }),
  LogConfig: block("logs", { MaxFiles: "max_files", MaxFileSizeMB: "max_file_size" }),
  Identity: block("identity", { Name: "name", Env: "env", File: "file" }),
  Consul: block("consul", {}),
  Vault: block("vault", { Role: "role", ChangeMode: "change_mode", Env: "env", DisableFile: "disable_file" }),
  Templates: blocks("template", {
    DestPath: "destination",
    EmbeddedTmpl: (text, { files }) => [{ name: "data", expression: files.get(text) ?? formatText(text) }],
    Envvars: "env",
    Perms: "perms",
    ChangeMode: "change_mode",
    ErrMissingKey: "error_on_missing_key",
    Wait: block("wait", { Min: duration("min"), Max: duration("max") }),
  }),
};

const MIGRATE: Fields<NonNullable<ApiGroup["Migrate"]>> = {
  MaxParallel: "max_parallel",
  HealthCheck: "health_check",
  MinHealthyTime: duration("min_healthy_time"),
  HealthyDeadline: duration("healthy_deadline"),
};

const GROUP: Fields<ApiGroup> = {
  Name: LABEL,
  Count: "count",
  ShutdownDelay: duration("shutdown_delay"),
  Constraints: blocks("constraint", CONSTRAINT),
  Affinities: blocks("affinity", { ...CONSTRAINT, Weight: "weight" }),
  Spreads: blocks("spread", { Attribute: "attribute", Weight: "weight" }),
  Scaling: block("scaling", { Enabled: "enabled", Min: "min", Max: "max" }),
  Update: block("update", {
    ...MIGRATE,
    ProgressDeadline: duration("progress_deadline"),
    Canary: "canary",
    AutoPromote: "auto_promote",
    AutoRevert: "auto_revert",
  }),
  Migrate: block("migrate", MIGRATE),
  RestartPolicy: block("restart", {
    Attempts: "attempts",
    Interval: duration("interval"),
    Delay: duration("delay"),
    Mode: "mode",
  }),
  ReschedulePolicy: block("reschedule", {
    Unlimited: "unlimited",
    Attempts: "attempts",
    Interval: duration("interval"),
    Delay: duration("delay"),
    DelayFunction: "delay_function",
    MaxDelay: duration("max_delay"),
  }),
  Disconnect: block("disconnect", { Replace: "replace", Reconcile: "reconcile", LostAfter: duration("lost_after") }),
  EphemeralDisk: block("ephemeral_disk", { SizeMB: "size", Sticky: "sticky", Migrate: "migrate" }),
  Volumes: blocks("volume", { Name: LABEL, Type: "type", Source: "source", ReadOnly: "read_only" }),
  Networks: blocks("network", { ReservedPorts: blocks("port", PORT), DynamicPorts: blocks("port", PORT) }),
  Services: blocks("service", SERVICE),
  Tasks: blocks("task", TASK),
};

const JOB: Fields<ApiJob> = {
  ID: LABEL,
  Name: LABEL,
  Type: "type",
  Region: "region",
  Namespace: "namespace",
  Datacenters: "datacenters",
  Priority: "priority",
  Meta: map("meta"),
  Periodic: block("periodic", {
    Enabled: "enabled",
    Specs: "crons",
    // HCL has no attribute for SpecType: `crons` implies it.
    SpecType: (type, { path }) => (type === "cron" ? [] : unsupported(path)),
    TimeZone: "time_zone",
    ProhibitOverlap: "prohibit_overlap",
  }),
  TaskGroups: blocks("group", GROUP),
};

export function renderJobHcl(job: ApiJob, files: FileReferences = new Map()): string {
  return [
    "# Generated by `npm run render`. Do not edit: see docs/reference/job-files.md.",
    "",
    ...formatComment(job.Meta.rationale),
    ...convertBlock("job", JOB, job, { path: job.ID, files }),
    "",
  ].join("\n");
}
