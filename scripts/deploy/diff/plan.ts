/** Parses a stack's saved plan from the output of `terraform show -json`. */
import { z } from "zod";
import { IMAGE_VERSIONS_OUTPUT } from "../../../contracts/images";
import type { ImageTagOrCommitByDigest } from "./image-changes";
import { isSameJson } from "./json-diff";

const valuesSchema = z.record(z.string(), z.unknown()).nullish();

const changeSchema = z.object({
  address: z.string(),
  /** The resource's address before a `moved` block. */
  previous_address: z.string().optional(),
  mode: z.string(),
  type: z.string(),
  /** Set for a deposed object, which an unfinished replacement left behind. */
  deposed: z.string().optional(),
  change: z.object({
    actions: z.array(z.string()),
    before: valuesSchema,
    after: valuesSchema,
    /** Marks with `true` each value that is known only after apply. */
    after_unknown: z.unknown().optional(),
    before_sensitive: z.unknown().optional(),
    after_sensitive: z.unknown().optional(),
    /**
     * Paths of the attributes that force replacement. A path step into a set is the element itself, which can have any
     * type.
     */
    replace_paths: z.array(z.array(z.unknown())).optional(),
    /**
     * Present for an import. Its content is never shown, because the import id of a random_bytes resource is its secret
     * value.
     */
    importing: z.unknown().optional(),
  }),
  action_reason: z.string().optional(),
});

const planSchema = z.object({
  format_version: z.string().regex(/^[01]\./, "has an unsupported major version (expected 1)"),
  resource_changes: z.array(changeSchema).default([]),
  /** Changes made outside Terraform since the last apply. */
  resource_drift: z.array(changeSchema).default([]),
  /** Changes that can be planned only after this plan is applied. */
  deferred_changes: z.array(z.object({ resource_change: changeSchema })).default([]),
  output_changes: z
    .record(
      z.string(),
      z.object({ actions: z.array(z.string()), before: z.unknown().optional(), after: z.unknown().optional() }),
    )
    .default({}),
  checks: z
    .array(
      z.object({
        address: z.object({ to_display: z.string() }),
        status: z.string(),
        instances: z.array(z.object({ problems: z.array(z.object({ message: z.string() })).default([]) })).default([]),
      }),
    )
    .default([]),
  /** Whether the plan covers every resource. Older Terraform versions omit this field. */
  complete: z.boolean().default(true),
  /** Whether applying the plan would change anything. */
  applyable: z.boolean().optional(),
  /** True if planning stopped at an error, so that the list of changes is incomplete. */
  errored: z.boolean().default(false),
});

/**
 * Keys that distinguish a plan from a state: every plan has at least one. `terraform show -json` prints the state when
 * no plan file is given.
 */
const PLAN_ONLY_KEYS = ["planned_values", "resource_changes", "output_changes"] as const;

/**
 * The kinds of planned change, most destructive first. The less common ones:
 * - forget: the resource is removed from the state, but not destroyed.
 * - import: an existing resource is added to the state.
 * - move: only the address changes.
 * - read: a data source is read during apply.
 * - record: only the state is updated, to reflect drift.
 */
export const PLANNED_ACTIONS = [
  "destroy",
  "replace",
  "update",
  "create",
  "forget",
  "import",
  "move",
  "read",
  "record",
] as const;
export type PlannedAction = (typeof PLANNED_ACTIONS)[number];

export interface PlannedChange {
  /** Terraform resource address, such as "nomad_job.gvfx-api". */
  readonly address: string;
  readonly type: string;
  readonly action: PlannedAction;
  /** Terraform's raw actions, in order. For example, ["create", "delete"] is a create-before-destroy replacement. */
  readonly actions: readonly string[];
  /** Terraform's `action_reason`, such as "replace_because_tainted". */
  readonly reason: string | undefined;
  /** The previous address, if the resource was moved. */
  readonly movedFrom: string | undefined;
  readonly imported: boolean;
  /** Whether this is a deposed object, left behind by an unfinished replacement. */
  readonly deposed: boolean;
  readonly before: Readonly<Record<string, unknown>>;
  readonly after: Readonly<Record<string, unknown>>;
  /** Attributes whose change forces the replacement, such as "zone" or "disk.0.size". */
  readonly replacedBy: readonly string[];
  /** Attributes that were changed outside Terraform since the last apply, and that this plan changes again. */
  readonly overwrites: readonly string[];
  /** Returns whether an attribute is sensitive, before or after the change. */
  readonly sensitive: (attribute: string) => boolean;
  /** Returns whether an attribute is known only after apply. */
  readonly unknown: (attribute: string) => boolean;
}

export interface StackPlan {
  readonly stack: string;
  /** The resource changes, without no-ops, sorted by address. */
  readonly changes: readonly PlannedChange[];
  /** Names of outputs that change; never their values. */
  readonly outputs: readonly string[];
  /** The tag or commit of each deployed or planned image, by digest. @default none */
  readonly imageVersions?: ImageTagOrCommitByDigest;
  /** Addresses of the resources that can be planned only after this apply. */
  readonly deferred: readonly string[];
  /** Whether the plan covers every resource. False with -target or deferred changes. */
  readonly complete: boolean;
  /** Failed checks, which do not block the apply, each formatted as "check.x: message". */
  readonly failedChecks: readonly string[];
}

/**
 * Parses the JSON of a Terraform plan.
 * @throws Error if the JSON is not a plan, or if Terraform could not finish the plan
 */
export function readPlan(stack: string, json: unknown): StackPlan {
  const parsed = planSchema.safeParse(json);
  if (!parsed.success)
    throw new Error(
      `the plan of ${stack} is not output of \`terraform show -json PLAN\`: ${z.prettifyError(parsed.error)}`,
    );
  if (!PLAN_ONLY_KEYS.some((key) => key in (json as object)))
    throw new Error(
      `the plan of ${stack} is empty, or is a Terraform state instead of a plan.\nFix: name the plan file: terraform show -json PLAN`,
    );
  const {
    resource_changes: resources,
    resource_drift: drift,
    output_changes,
    deferred_changes: deferred,
    complete,
    applyable,
    errored,
    checks,
  } = parsed.data;
  const failedChecks = checks
    .filter(({ status }) => status === "fail" || status === "error")
    .map(({ address, instances }) =>
      [address.to_display, ...instances.flatMap(({ problems }) => problems.map(({ message }) => message))].join(": "),
    );
  if (errored)
    throw new Error(
      [
        "Terraform could not finish this plan, so its changes are incomplete and not shown",
        ...failedChecks.map((failed) => `  ${failed}`),
        "Fix: correct the error that Terraform reports, and plan again: terraform plan",
      ].join("\n"),
    );

  const changes = resources.flatMap((resource) => {
    const action = classifyAction(resource);
    const outside = drift.find(({ address }) => address === resource.address);
    return action === undefined ? [] : [toPlannedChange(resource, action, outside)];
  });
  const outputs = Object.entries(output_changes)
    .flatMap(([name, { actions }]) => (actions.every((action) => action === "no-op") ? [] : [name]))
    .sort();
  // A -refresh-only plan has no changes: applying it only records the drift in the state.
  if (applyable && changes.length + outputs.length === 0)
    changes.push(...drift.map((resource) => toPlannedChange(resource, "record")));
  if (applyable && changes.length + outputs.length === 0)
    throw new Error(
      `the plan of ${stack} contains an unsupported action\nFix: read it with Terraform: terraform show PLAN`,
    );
  const versions = output_changes[IMAGE_VERSIONS_OUTPUT];
  return {
    stack,
    imageVersions: versions && Object.assign({}, versions.before, versions.after),
    changes: changes.sort((a, b) => (a.address < b.address ? -1 : 1)),
    outputs,
    deferred: deferred.map(({ resource_change: { address } }) => address),
    complete,
    failedChecks,
  };
}

type ResourceChange = z.output<typeof changeSchema>;

/**
 * Converts an entry of Terraform's `resource_changes` to a `PlannedChange`.
 * @param outside the resource's drift: changes made outside Terraform since the last apply
 */
function toPlannedChange(
  { address, previous_address: movedFrom, type, deposed, change, action_reason: reason }: ResourceChange,
  action: PlannedAction,
  outside?: ResourceChange,
): PlannedChange {
  const marked = (mark: unknown, attribute: string): boolean =>
    mark === true ||
    (typeof mark === "object" && mark !== null && containsTrue((mark as Record<string, unknown>)[attribute]));
  const sensitive = (attribute: string): boolean =>
    marked(change.before_sensitive, attribute) || marked(change.after_sensitive, attribute);
  const unknown = (attribute: string): boolean => marked(change.after_unknown, attribute);
  const [before, after] = [change.before ?? {}, change.after ?? {}];
  const differs = (of: ResourceChange["change"], attribute: string): boolean =>
    !isSameJson(of.before?.[attribute], of.after?.[attribute]);
  return {
    address,
    type,
    action,
    actions: change.actions,
    reason,
    movedFrom,
    imported: isImport(change),
    deposed: deposed !== undefined,
    before,
    after,
    // Report only the name of a sensitive attribute, without the path below it: a path into a set contains the
    // element's value.
    replacedBy: (change.replace_paths ?? []).map(([attribute, ...steps]) =>
      [attribute, ...(sensitive(String(attribute)) ? [] : steps.filter((step) => typeof step !== "object"))].join("."),
    ),
    // A resource that was deleted outside Terraform is created again, and has no attributes to overwrite.
    overwrites:
      outside === undefined || action === "create"
        ? []
        : Object.keys(after).filter(
            (attribute) => differs(outside.change, attribute) && differs(change, attribute) && !unknown(attribute),
          ),
    sensitive,
    unknown,
  };
}

const isImport = ({ importing }: ResourceChange["change"]): boolean => importing !== undefined && importing !== null;

function classifyAction({ mode, previous_address: movedFrom, change }: ResourceChange): PlannedAction | undefined {
  const { actions } = change;
  // For a data source, only a read counts as a change.
  if (mode !== "managed") return actions.includes("read") ? "read" : undefined;
  // Two actions mean a replacement: create then delete, delete then create, or create then forget (which keeps the old
  // object).
  if (actions.length > 1) return "replace";
  if (actions.includes("create")) return "create";
  if (actions.includes("delete")) return "destroy";
  if (actions.includes("update")) return "update";
  if (actions.includes("forget")) return "forget";
  if (isImport(change)) return "import";
  return movedFrom === undefined ? undefined : "move";
}

/** Returns whether a plan's nested flags, such as `after_sensitive` or `after_unknown`, contain `true` anywhere. */
function containsTrue(mark: unknown): boolean {
  if (typeof mark === "object" && mark !== null) return Object.values(mark).some(containsTrue);
  return mark === true;
}
