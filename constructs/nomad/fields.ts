/**
 * The fields of a job in Nomad's HTTP API, each with its type and its name in HCL. Patches, HCL jobs and the guardrails
 * share this table. A field that it lacks is refused, because Nomad would ignore a misspelled one.
 */
import { EGRESS_NETWORK } from "../../contracts/services";

/** The type of a field. A duration is a number of nanoseconds in the API, and text such as "30s" in HCL. */
export type Shape =
  "text" | "number" | "boolean" | "duration" | "any" | { readonly listOf: Shape } | { readonly mapOf: Shape } | Block;

export interface Block {
  readonly fields: Readonly<Record<string, Field>>;
  /** The field that HCL writes as the block's label. @default the block has no label */
  readonly label?: string;
  /** The field by which a patch addresses the block in a list. @default a patch cannot address it */
  readonly key?: string;
}

export interface Field {
  /** Name of the attribute or block in HCL. */
  readonly hcl: string;
  readonly shape: Shape;
  /**
   * The only values that need no waiver of `known-fields`, because the other rules cannot tell what the rest would do.
   * @default every value
   */
  readonly vetted?: readonly unknown[];
}

type FieldInput = Shape | (Omit<Field, "hcl"> & Partial<Field>);

const toField = (input: FieldInput): Omit<Field, "hcl"> & Partial<Field> =>
  typeof input === "object" && "shape" in input ? input : { shape: input };
const named = (hcl: string, input: FieldInput): FieldInput => ({ ...toField(input), hcl });
const vettedFor = (...vetted: readonly string[]): FieldInput => ({ shape: "text", vetted });
const unvetted = (input: FieldInput): FieldInput => ({ ...toField(input), vetted: [] });
const listOf = (shape: Shape): Shape => ({ listOf: shape });
const mapOf = (shape: Shape): Shape => ({ mapOf: shape });

/** Declares a block. A field's HCL name defaults to its API name in snake case. */
function block(inputs: Readonly<Record<string, FieldInput>>, names: Omit<Block, "fields"> = {}): Block {
  const fields = Object.entries(inputs).map(([name, input]): [string, Field] => [
    name,
    { hcl: name.replace(/(?<=[a-z])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])/g, "_").toLowerCase(), ...toField(input) },
  ]);
  return { fields: Object.fromEntries(fields), ...names };
}

const LABELLED = { label: "Name", key: "Name" };
const TEXTS = listOf("text");
const TEXT_MAP = mapOf("text");
/** The Docker driver takes each of its maps as a list of maps. */
const DOCKER_MAP = listOf(TEXT_MAP);

const COMPARISON = {
  LTarget: named("attribute", "text"),
  Operand: named("operator", "text"),
  RTarget: named("value", "text"),
};
const PLACEMENT = {
  Constraints: named("constraint", listOf(block(COMPARISON))),
  Affinities: named("affinity", listOf(block({ ...COMPARISON, Weight: "number" }))),
};
const SPREADS = named(
  "spread",
  listOf(
    block({
      Attribute: "text",
      Weight: "number",
      SpreadTarget: named("target", listOf(block({ Value: "text", Percent: "number" }, { label: "Value" }))),
    }),
  ),
);

const MIGRATE = {
  MaxParallel: "number",
  HealthCheck: "text",
  MinHealthyTime: "duration",
  HealthyDeadline: "duration",
} as const;
const UPDATE = block({
  ...MIGRATE,
  ProgressDeadline: "duration",
  Canary: "number",
  AutoPromote: "boolean",
  AutoRevert: "boolean",
  Stagger: "duration",
});
const RESTART = named(
  "restart",
  block({ Attempts: "number", Interval: "duration", Delay: "duration", Mode: "text", RenderTemplates: "boolean" }),
);
const RESCHEDULE = block({
  Unlimited: "boolean",
  Attempts: "number",
  Interval: "duration",
  Delay: "duration",
  DelayFunction: "text",
  MaxDelay: "duration",
});

const PORTS = named(
  "port",
  listOf(
    block(
      {
        Label: "text",
        Value: named("static", "number"),
        To: "number",
        HostNetwork: "text",
        IgnoreCollision: unvetted("boolean"),
      },
      { label: "Label", key: "Label" },
    ),
  ),
);
const NETWORKS = named(
  "network",
  listOf(
    block({
      Mode: unvetted("text"),
      Hostname: "text",
      DNS: block({ Servers: TEXTS, Searches: TEXTS, Options: TEXTS }),
      CNI: unvetted(block({ Args: TEXT_MAP })),
      ReservedPorts: PORTS,
      DynamicPorts: PORTS,
    }),
  ),
);

const IDENTITY = block(
  {
    Name: "text",
    Env: "boolean",
    File: "boolean",
    Filepath: "text",
    Audience: named("aud", TEXTS),
    TTL: "duration",
    ChangeMode: "text",
    ChangeSignal: "text",
    ServiceName: "text",
  },
  { key: "Name" },
);
const CONSUL = block({ Namespace: unvetted("text"), Cluster: unvetted("text"), Partition: unvetted("text") });

const CHECK_RESTART = block({ Limit: "number", Grace: "duration", IgnoreWarnings: "boolean" });
const CHECK = block(
  {
    Name: "text",
    Type: vettedFor("http", "tcp", "grpc"),
    Path: "text",
    PortLabel: named("port", "text"),
    Interval: "duration",
    Timeout: "duration",
    Protocol: "text",
    Method: "text",
    Header: mapOf(TEXTS),
    Body: "text",
    Command: "text",
    Args: TEXTS,
    TaskName: named("task", "text"),
    AddressMode: "text",
    InitialStatus: "text",
    Notes: "text",
    TLSServerName: "text",
    TLSSkipVerify: "boolean",
    GRPCService: "text",
    GRPCUseTLS: "boolean",
    SuccessBeforePassing: "number",
    FailuresBeforeCritical: "number",
    FailuresBeforeWarning: "number",
    OnUpdate: "text",
    CheckRestart: CHECK_RESTART,
  },
  { key: "Name" },
);
const SERVICES = named(
  "service",
  listOf(
    block(
      {
        Name: "text",
        Provider: "text",
        PortLabel: named("port", "text"),
        Tags: TEXTS,
        CanaryTags: TEXTS,
        EnableTagOverride: "boolean",
        Meta: TEXT_MAP,
        CanaryMeta: TEXT_MAP,
        Address: "text",
        AddressMode: "text",
        TaggedAddresses: TEXT_MAP,
        TaskName: named("task", "text"),
        OnUpdate: "text",
        Weights: block({ Passing: "number", Warning: "number" }),
        Identity: unvetted(IDENTITY),
        Connect: unvetted(
          block({ Native: "boolean", SidecarService: block({ Tags: TEXTS, Port: "text", Meta: TEXT_MAP }) }),
        ),
        CheckRestart: CHECK_RESTART,
        Checks: named("check", listOf(CHECK)),
      },
      { key: "Name" },
    ),
  ),
);

const DOCKER_MOUNTS = listOf(
  block({
    type: vettedFor("tmpfs"),
    target: "text",
    source: unvetted("text"),
    readonly: "boolean",
    bind_options: listOf(block({ propagation: "text" })),
    tmpfs_options: listOf(block({ size: "number", mode: "number" })),
    volume_options: unvetted(listOf(mapOf("any"))),
  }),
);
/** The Docker driver's options. It takes each of its blocks as a list. */
const DOCKER_CONFIG = block({
  image: "text",
  image_pull_timeout: "text",
  force_pull: "boolean",
  auth_soft_fail: "boolean",
  auth: unvetted(listOf(block({ username: "text", password: "text", email: "text", server_address: "text" }))),
  load: unvetted("text"),
  entrypoint: TEXTS,
  command: "text",
  args: TEXTS,
  work_dir: "text",
  init: "boolean",
  interactive: "boolean",
  tty: "boolean",
  labels: DOCKER_MAP,
  hostname: "text",
  ports: TEXTS,
  port_map: unvetted(listOf(mapOf("number"))),
  network_mode: vettedFor(EGRESS_NETWORK),
  network_aliases: TEXTS,
  dns_servers: TEXTS,
  dns_options: TEXTS,
  dns_search_domains: TEXTS,
  extra_hosts: TEXTS,
  advertise_ipv6_address: unvetted("boolean"),
  ipv4_address: unvetted("text"),
  ipv6_address: unvetted("text"),
  mac_address: unvetted("text"),
  sysctl: DOCKER_MAP,
  ulimit: DOCKER_MAP,
  shm_size: "number",
  pids_limit: "number",
  cpu_hard_limit: "boolean",
  cpu_cfs_period: "number",
  cpuset_cpus: "text",
  memory_hard_limit: "number",
  oom_score_adj: "number",
  container_exists_attempts: "number",
  readonly_rootfs: "boolean",
  cap_drop: TEXTS,
  group_add: TEXTS,
  healthchecks: listOf(block({ disable: "boolean" })),
  logging: unvetted(listOf(block({ type: "text", driver: "text", config: DOCKER_MAP }))),
  storage_opt: unvetted(DOCKER_MAP),
  devices: unvetted(listOf(block({ host_path: "text", container_path: "text", cgroup_permissions: "text" }))),
  runtime: unvetted("text"),
  mount: DOCKER_MOUNTS,
  mounts: DOCKER_MOUNTS,
  volumes: unvetted(TEXTS),
  volume_driver: unvetted("text"),
  privileged: unvetted("boolean"),
  cap_add: unvetted(TEXTS),
  security_opt: unvetted(TEXTS),
  cgroupns: unvetted("text"),
  ipc_mode: unvetted("text"),
  pid_mode: unvetted("text"),
  uts_mode: unvetted("text"),
  userns_mode: unvetted("text"),
});

const TEMPLATE = block(
  {
    DestPath: named("destination", "text"),
    EmbeddedTmpl: named("data", "text"),
    SourcePath: unvetted(named("source", "text")),
    Envvars: named("env", "boolean"),
    Perms: "text",
    Uid: "number",
    Gid: "number",
    ChangeMode: "text",
    ChangeSignal: "text",
    ChangeScript: block({ Command: "text", Args: TEXTS, Timeout: "duration", FailOnError: "boolean" }),
    Splay: "duration",
    Once: "boolean",
    LeftDelim: unvetted(named("left_delimiter", "text")),
    RightDelim: unvetted(named("right_delimiter", "text")),
    ErrMissingKey: named("error_on_missing_key", "boolean"),
    Wait: block({ Min: "duration", Max: "duration" }),
  },
  { key: "DestPath" },
);

const ARTIFACT = block({
  GetterSource: named("source", "text"),
  RelativeDest: named("destination", "text"),
  GetterMode: named("mode", "text"),
  GetterOptions: named("options", TEXT_MAP),
  GetterHeaders: named("headers", TEXT_MAP),
  GetterInsecure: named("insecure", "boolean"),
  Chown: "boolean",
});

const TASK = block(
  {
    Name: "text",
    Driver: "text",
    User: "text",
    Leader: "boolean",
    KillSignal: "text",
    KillTimeout: "duration",
    ShutdownDelay: "duration",
    Lifecycle: block({ Hook: "text", Sidecar: "boolean" }),
    ...PLACEMENT,
    Meta: TEXT_MAP,
    Config: DOCKER_CONFIG,
    Env: TEXT_MAP,
    Resources: block({
      CPU: "number",
      Cores: "number",
      MemoryMB: named("memory", "number"),
      MemoryMaxMB: named("memory_max", "number"),
      SecretsMB: named("secrets", "number"),
      Devices: named("device", listOf(block({ Name: "text", Count: "number", ...PLACEMENT }, LABELLED))),
      Networks: unvetted(NETWORKS),
    }),
    RestartPolicy: RESTART,
    VolumeMounts: named(
      "volume_mount",
      listOf(
        block(
          {
            Volume: "text",
            Destination: "text",
            ReadOnly: "boolean",
            PropagationMode: unvetted("text"),
            SELinuxLabel: named("selinux_label", "text"),
          },
          { key: "Destination" },
        ),
      ),
    ),
    LogConfig: named(
      "logs",
      block({ MaxFiles: "number", MaxFileSizeMB: named("max_file_size", "number"), Disabled: "boolean" }),
    ),
    Identity: IDENTITY,
    Identities: unvetted(named("identity", listOf(IDENTITY))),
    Consul: CONSUL,
    Vault: block({
      Role: "text",
      ChangeMode: "text",
      ChangeSignal: "text",
      Env: "boolean",
      DisableFile: "boolean",
      AllowTokenExpiration: "boolean",
      Namespace: unvetted("text"),
      Cluster: unvetted("text"),
    }),
    Services: unvetted(SERVICES),
    Artifacts: unvetted(named("artifact", listOf(ARTIFACT))),
    Actions: named("action", listOf(block({ Name: "text", Command: "text", Args: TEXTS }, LABELLED))),
    DispatchPayload: block({ File: "text" }),
    Templates: named("template", listOf(TEMPLATE)),
  },
  LABELLED,
);

const VOLUME = block(
  {
    Name: "text",
    Type: vettedFor("host"),
    Source: "text",
    ReadOnly: "boolean",
    AccessMode: "text",
    AttachmentMode: "text",
    Sticky: unvetted("boolean"),
    PerAlloc: unvetted("boolean"),
    MountOptions: block({ FSType: "text", MountFlags: TEXTS }),
  },
  LABELLED,
);

const GROUP = block(
  {
    Name: "text",
    Count: "number",
    ShutdownDelay: "duration",
    Meta: TEXT_MAP,
    ...PLACEMENT,
    Spreads: SPREADS,
    Scaling: block({ Enabled: "boolean", Min: "number", Max: "number", Policy: unvetted(mapOf("any")) }),
    Update: UPDATE,
    Migrate: block(MIGRATE),
    RestartPolicy: RESTART,
    ReschedulePolicy: named("reschedule", RESCHEDULE),
    Disconnect: block({
      Replace: "boolean",
      Reconcile: "text",
      LostAfter: "duration",
      StopOnClientAfter: "duration",
    }),
    EphemeralDisk: block({ SizeMB: named("size", "number"), Sticky: "boolean", Migrate: "boolean" }),
    Volumes: named("volume", mapOf(VOLUME)),
    Consul: CONSUL,
    Networks: NETWORKS,
    Services: SERVICES,
    Tasks: named("task", listOf(TASK)),
  },
  LABELLED,
);

export const JOB_BLOCK: Block = block(
  {
    ID: "text",
    Name: "text",
    Type: "text",
    Region: "text",
    Namespace: "text",
    Datacenters: TEXTS,
    NodePool: "text",
    Priority: "number",
    AllAtOnce: "boolean",
    Meta: TEXT_MAP,
    UI: block({ Description: "text", Links: named("link", listOf(block({ Label: "text", URL: "text" }))) }),
    ...PLACEMENT,
    Spreads: SPREADS,
    Update: UPDATE,
    Migrate: block(MIGRATE),
    Reschedule: RESCHEDULE,
    Periodic: block({
      Enabled: "boolean",
      Spec: named("cron", "text"),
      Specs: named("crons", TEXTS),
      // HCL has no attribute for this field: `cron` and `crons` imply it.
      SpecType: "text",
      TimeZone: "text",
      ProhibitOverlap: "boolean",
    }),
    ParameterizedJob: named("parameterized", block({ Payload: "text", MetaRequired: TEXTS, MetaOptional: TEXTS })),
    TaskGroups: named("group", listOf(GROUP)),
  },
  { label: "ID" },
);

export const isBlock = (shape: Shape | undefined): shape is Block => typeof shape === "object" && "fields" in shape;

/** Returns the shape of an object's entry, or undefined if the object can have no such entry. */
export function shapeOfEntry(shape: Shape | undefined, key: string): Shape | undefined {
  if (typeof shape !== "object" || "listOf" in shape) return undefined;
  if ("mapOf" in shape) return shape.mapOf;
  return Object.hasOwn(shape.fields, key) ? shape.fields[key].shape : undefined;
}

const NANOSECONDS: Readonly<Record<string, number>> = { ns: 1, us: 1e3, ms: 1e6, s: 1e9, m: 6e10, h: 3.6e12 };
const DURATION_PART = /(\d+(?:\.\d+)?)(ns|us|ms|s|m|h)/g;

/** Converts a duration in Nomad's notation, such as "1m30s", to nanoseconds. Returns any other value unchanged. */
export function toNanoseconds(value: unknown): unknown {
  if (value === "0") return 0;
  if (typeof value !== "string" || value === "" || value.replace(DURATION_PART, "") !== "") return value;
  return [...value.matchAll(DURATION_PART)].reduce((sum, [, n, unit]) => sum + Math.round(+n * NANOSECONDS[unit]), 0);
}
