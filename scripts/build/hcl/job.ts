/** Converts a job from Nomad's API form to a job specification in HCL. */
import type { ApiConstraint, ApiGroup, ApiJob, ApiPort, ApiService, ApiTask } from "../../../constructs/nomad/api";
import { Duration } from "../../../contracts/units";
import {
  formatBlock,
  formatComment,
  formatMap,
  formatHeredocOrString,
  formatValue,
  quoteHclString,
  type HclBodyItem,
} from "./syntax";

/** Maps the text of a template to the HCL expression that reads it from a file. */
export type HclFileCallsByTemplateText = ReadonlyMap<string, string>;

interface Context {
  /** Path of the field being converted, for error messages. */
  readonly path: string;
  readonly files: HclFileCallsByTemplateText;
}

type Converter<T> = (value: T, context: Context) => HclBodyItem[];

/** Marks a Nomad API field that is written as the label of its HCL block instead of as an attribute. */
const LABEL = Symbol("label");

/** Maps every field of a Nomad API type to its HCL form, in output order. A string is the name of a plain attribute. */
type FieldMapping<T> = { readonly [K in keyof T]-?: string | typeof LABEL | Converter<NonNullable<T[K]>> };

function throwUnsupportedField(path: string): never {
  throw new Error(
    `${path} cannot be converted to HCL\nThe job file would differ from the job that Terraform submits.\nFix: add it to scripts/build/hcl/job.ts`,
  );
}

function convertBlock<T extends object>(type: string, fields: FieldMapping<T>, object: T, context: Context): string[] {
  for (const key of Object.keys(object))
    if (!Object.hasOwn(fields, key)) throwUnsupportedField(`${context.path}.${key}`);
  const labels = new Set<string>();
  const items: HclBodyItem[] = [];
  for (const key of Object.keys(fields) as (keyof T & string)[]) {
    const field = fields[key] as string | typeof LABEL | Converter<unknown>;
    const value = object[key];
    if (value === undefined) continue;
    if (field === LABEL) labels.add(quoteHclString(String(value)));
    else if (typeof field === "string") items.push({ name: field, expression: formatValue(value) });
    else items.push(...field(value, { ...context, path: `${context.path}.${key}` }));
  }
  if (labels.size > 1) throwUnsupportedField(`The second name of ${context.path}`);
  return formatBlock([type, ...labels].join(" "), items);
}

function blockConverter<T extends object>(type: string, fields: NoInfer<FieldMapping<T>>): Converter<T> {
  return (object, context) => [{ lines: convertBlock(type, fields, object, context) }];
}

function repeatedBlockConverter<T extends object>(
  type: string,
  fields: NoInfer<FieldMapping<T>>,
): Converter<readonly T[] | Readonly<Record<string, T>>> {
  return (objects, context) =>
    Object.values(objects).flatMap((object) => blockConverter<T>(type, fields)(object, context));
}

function durationConverter(name: string): Converter<number> {
  return (nanoseconds) => [{ name, expression: quoteHclString(Duration.ms(nanoseconds / 1e6).toString()) }];
}

function mapConverter(name: string): Converter<object> {
  return (entries) => [formatMap(name, entries)];
}

const CONSTRAINT_FIELDS: FieldMapping<ApiConstraint> = { LTarget: "attribute", Operand: "operator", RTarget: "value" };
const PORT_FIELDS: FieldMapping<ApiPort> = { Label: LABEL, Value: "static", To: "to", HostNetwork: "host_network" };

const SERVICE_FIELDS: FieldMapping<ApiService> = {
  Name: "name",
  Provider: "provider",
  PortLabel: "port",
  Tags: "tags",
  Checks: repeatedBlockConverter("check", {
    Name: "name",
    Type: "type",
    Path: "path",
    PortLabel: "port",
    Interval: durationConverter("interval"),
    Timeout: durationConverter("timeout"),
    CheckRestart: blockConverter("check_restart", { Limit: "limit", Grace: durationConverter("grace") }),
  }),
};

const TASK_FIELDS: FieldMapping<ApiTask> = {
  Name: LABEL,
  Driver: "driver",
  User: "user",
  KillSignal: "kill_signal",
  KillTimeout: durationConverter("kill_timeout"),
  Lifecycle: blockConverter("lifecycle", { Hook: "hook", Sidecar: "sidecar" }),
  Config: mapConverter("config"),
  Env: mapConverter("env"),
  Resources: blockConverter("resources", { CPU: "cpu", MemoryMB: "memory", MemoryMaxMB: "memory_max" }),
  VolumeMounts: repeatedBlockConverter("volume_mount", {
    Volume: "volume",
    Destination: "destination",
    ReadOnly: "read_only",
  }),
  LogConfig: blockConverter("logs", { MaxFiles: "max_files", MaxFileSizeMB: "max_file_size" }),
  Identity: blockConverter("identity", { Name: "name", Env: "env", File: "file" }),
  Consul: blockConverter("consul", {}),
  Vault: blockConverter("vault", { Role: "role", ChangeMode: "change_mode", Env: "env", DisableFile: "disable_file" }),
  Templates: repeatedBlockConverter("template", {
    DestPath: "destination",
    EmbeddedTmpl: (text, { files }) => [{ name: "data", expression: files.get(text) ?? formatHeredocOrString(text) }],
    Envvars: "env",
    Perms: "perms",
    ChangeMode: "change_mode",
    ErrMissingKey: "error_on_missing_key",
    Wait: blockConverter("wait", { Min: durationConverter("min"), Max: durationConverter("max") }),
  }),
};

const MIGRATE_FIELDS: FieldMapping<NonNullable<ApiGroup["Migrate"]>> = {
  MaxParallel: "max_parallel",
  HealthCheck: "health_check",
  MinHealthyTime: durationConverter("min_healthy_time"),
  HealthyDeadline: durationConverter("healthy_deadline"),
};

const GROUP_FIELDS: FieldMapping<ApiGroup> = {
  Name: LABEL,
  Count: "count",
  ShutdownDelay: durationConverter("shutdown_delay"),
  Constraints: repeatedBlockConverter("constraint", CONSTRAINT_FIELDS),
  Affinities: repeatedBlockConverter("affinity", { ...CONSTRAINT_FIELDS, Weight: "weight" }),
  Spreads: repeatedBlockConverter("spread", { Attribute: "attribute", Weight: "weight" }),
  Scaling: blockConverter("scaling", { Enabled: "enabled", Min: "min", Max: "max" }),
  Update: blockConverter("update", {
    ...MIGRATE_FIELDS,
    ProgressDeadline: durationConverter("progress_deadline"),
    Canary: "canary",
    AutoPromote: "auto_promote",
    AutoRevert: "auto_revert",
  }),
  Migrate: blockConverter("migrate", MIGRATE_FIELDS),
  RestartPolicy: blockConverter("restart", {
    Attempts: "attempts",
    Interval: durationConverter("interval"),
    Delay: durationConverter("delay"),
    Mode: "mode",
  }),
  ReschedulePolicy: blockConverter("reschedule", {
    Unlimited: "unlimited",
    Attempts: "attempts",
    Interval: durationConverter("interval"),
    Delay: durationConverter("delay"),
    DelayFunction: "delay_function",
    MaxDelay: durationConverter("max_delay"),
  }),
  Disconnect: blockConverter("disconnect", {
    Replace: "replace",
    Reconcile: "reconcile",
    LostAfter: durationConverter("lost_after"),
  }),
  EphemeralDisk: blockConverter("ephemeral_disk", { SizeMB: "size", Sticky: "sticky", Migrate: "migrate" }),
  Volumes: repeatedBlockConverter("volume", { Name: LABEL, Type: "type", Source: "source", ReadOnly: "read_only" }),
  Networks: repeatedBlockConverter("network", {
    ReservedPorts: repeatedBlockConverter("port", PORT_FIELDS),
    DynamicPorts: repeatedBlockConverter("port", PORT_FIELDS),
  }),
  Services: repeatedBlockConverter("service", SERVICE_FIELDS),
  Tasks: repeatedBlockConverter("task", TASK_FIELDS),
};

const JOB_FIELDS: FieldMapping<ApiJob> = {
  ID: LABEL,
  Name: LABEL,
  Type: "type",
  Region: "region",
  Namespace: "namespace",
  Datacenters: "datacenters",
  Priority: "priority",
  Meta: mapConverter("meta"),
  Periodic: blockConverter("periodic", {
    Enabled: "enabled",
    Specs: "crons",
    // HCL has no attribute for SpecType: `crons` implies it.
    SpecType: (type, { path }) => (type === "cron" ? [] : throwUnsupportedField(path)),
    TimeZone: "time_zone",
    ProhibitOverlap: "prohibit_overlap",
  }),
  TaskGroups: repeatedBlockConverter("group", GROUP_FIELDS),
};

export function renderJobHcl(job: ApiJob, files: HclFileCallsByTemplateText = new Map()): string {
  return [
    "# Generated by `npm run render`. Do not edit: see docs/reference/job-files.md.",
    "",
    ...formatComment(job.Meta.rationale),
    ...convertBlock("job", JOB_FIELDS, job, { path: job.ID, files }),
    "",
  ].join("\n");
}
