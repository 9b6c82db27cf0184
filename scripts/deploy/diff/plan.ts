/** What Terraform plans for a stack, as `terraform show -json` of a saved plan says it. */
import { z } from "zod";
import { same } from "./leaves";

const valuesSchema = z.record(z.string(), z.unknown()).nullish();

const changeSchema = z.object({
  address: z.string(),
  /** Where it was before a `moved` block. */
  previous_address: z.string().optional(),
  mode: z.string(),
  type: z.string(),
  /** Set for what a replacement left behind that did not finish. */
  deposed: z.string().optional(),
  change: z.object({
    actions: z.array(z.string()),
    before: valuesSchema,
    after: valuesSchema,
    /** True where a value is known after the apply only. */
    after_unknown: z.unknown().optional(),
    before_sensitive: z.unknown().optional(),
    after_sensitive: z.unknown().optional(),
    /** Attributes that cannot be changed in place. A step into a set is the member itself, of any type. */
    replace_paths: z.array(z.array(z.unknown())).optional(),
    /** There for an import. What is in it is not shown: the id of a random_bytes is its value. */
    importing: z.unknown().optional(),
  }),
  action_reason: z.string().optional(),
});

const planSchema = z.object({
  format_version: z.string().regex(/^[01]\./, "has an unsupported major version (expected 1)"),
  resource_changes: z.array(changeSchema).default([]),
  /** What has changed past Terraform since the last apply. */
  resource_drift: z.array(changeSchema).default([]),
  /** What can be planned after an apply of this plan only. */
  deferred_changes: z.array(z.object({ resource_change: changeSchema })).default([]),
  output_changes: z.record(z.string(), z.object({ actions: z.array(z.string()) })).default({}),
  checks: z
    .array(
      z.object({
        address: z.object({ to_display: z.string() }),
        status: z.string(),
        instances: z.array(z.object({ problems: z.array(z.object({ message: z.string() })).default([]) })).default([]),
      }),
    )
    .default([]),
  /** Whether every resource is planned. Older versions do not say it. */
  complete: z.boolean().default(true),
  /** Whether an apply would do something. */
  applyable: z.boolean().optional(),
  /** Terraform stopped at an error: what follows from it is missing. */
  errored: z.boolean().default(false),
});

/** One of these is in every plan, and in no state, which `terraform show -json` prints where no plan is named. */
const OF_A_PLAN = ["planned_values", "resource_changes", "output_changes"] as const;

/**
 * What loses most comes first.
 * forget: Terraform lets go of it, and it stays as it is. import: it exists, and Terraform takes it over. move: it has
 * another address. read: a data source that is read while applying. record: only the state learns of a change.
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
  /** "nomad_job.gvfx-api". */
  readonly address: string;
  readonly type: string;
  readonly action: PlannedAction;
  /** Terraform's own words for it, in their order: "create", "delete" is a replacement whose new one comes first. */
  readonly actions: readonly string[];
  /** Why, in Terraform's words: "replace_because_tainted". */
  readonly reason: string | undefined;
  /** Its address until now, where that was another. */
  readonly movedFrom: string | undefined;
  readonly imported: boolean;
  /** Whether it is what an unfinished replacement left behind. */
  readonly deposed: boolean;
  readonly before: Readonly<Record<string, unknown>>;
  readonly after: Readonly<Record<string, unknown>>;
  /** Attributes by whose change it is replaced, "zone" or "disk.0.size". */
  readonly replacedBy: readonly string[];
  /** Attributes that were changed past Terraform since the last apply, and change again now. */
  readonly overwrites: readonly string[];
  /** Whether an attribute is sensitive, before or after. */
  readonly sensitive: (attribute: string) => boolean;
  /** Whether an attribute is known after the apply only. */
  readonly unknown: (attribute: string) => boolean;
}

export interface StackPlan {
  readonly stack: string;
  /** Those that change something, in the order of their addresses. */
  readonly changes: readonly PlannedChange[];
  /** Names of outputs that change; never their values. */
  readonly outputs: readonly string[];
  /** Addresses of what can be planned after this apply only. */
  readonly deferred: readonly string[];
  /** Whether every resource is planned: with -target, and with what is deferred, not. */
  readonly complete: boolean;
  /** Checks that fail and stop nothing, "check.x: its message". */
  readonly failedChecks: readonly string[];
}

/**
 * Reads the JSON of a plan.
 * @throws Error when it is none, or one that Terraform could not finish, with what is wrong with it
 */
export function readPlan(stack: string, json: unknown): StackPlan {
  const parsed = planSchema.safeParse(json);
  if (!parsed.success)
    throw new Error(
      `the plan of ${stack} is not output of \`terraform show -json <plan>\`: ${z.prettifyError(parsed.error)}`,
    );
  if (!OF_A_PLAN.some((key) => key in (json as object)))
    throw new Error(`the plan of ${stack} is a state, or empty.\nFix: name the plan file: terraform show -json <plan>`);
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
    const action = actionOf(resource);
    const outside = drift.find(({ address }) => address === resource.address);
    return action === undefined ? [] : [changeOf(resource, action, outside)];
  });
  const outputs = Object.entries(output_changes)
    .flatMap(([name, { actions }]) => (actions.every((action) => action === "no-op") ? [] : [name]))
    .sort();
  // With -refresh-only, an apply writes down what has changed, and does nothing else.
  if (applyable && changes.length + outputs.length === 0)
    changes.push(...drift.map((resource) => changeOf(resource, "record")));
  if (applyable && changes.length + outputs.length === 0)
    throw new Error(
      `the plan of ${stack} contains an unsupported action\nFix: read it with Terraform: terraform show <plan>`,
    );
  return {
    stack,
    changes: changes.sort((a, b) => (a.address < b.address ? -1 : 1)),
    outputs,
    deferred: deferred.map(({ resource_change: { address } }) => address),
    complete,
    failedChecks,
  };
}

type ResourceChange = z.output<typeof changeSchema>;

/** @param outside what was changed past Terraform since the last apply */
function changeOf(
  { address, previous_address: movedFrom, type, deposed, change, action_reason: reason }: ResourceChange,
  action: PlannedAction,
  outside?: ResourceChange,
): PlannedChange {
  const marked = (mark: unknown, attribute: string): boolean =>
    mark === true ||
    (typeof mark === "object" && mark !== null && anyTrue((mark as Record<string, unknown>)[attribute]));
  const sensitive = (attribute: string): boolean =>
    marked(change.before_sensitive, attribute) || marked(change.after_sensitive, attribute);
  const unknown = (attribute: string): boolean => marked(change.after_unknown, attribute);
  const [before, after] = [change.before ?? {}, change.after ?? {}];
  const differs = (of: ResourceChange["change"], attribute: string): boolean =>
    !same(of.before?.[attribute], of.after?.[attribute]);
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
    // What is below something sensitive may be its value, as a set's members are.
    replacedBy: (change.replace_paths ?? []).map(([attribute, ...steps]) =>
      [attribute, ...(sensitive(String(attribute)) ? [] : steps.filter((step) => typeof step !== "object"))].join("."),
    ),
    overwrites:
      outside === undefined
        ? []
        : Object.keys(after).filter(
            (attribute) => differs(outside.change, attribute) && differs(change, attribute) && !unknown(attribute),
          ),
    sensitive,
    unknown,
  };
}

const isImport = ({ importing }: ResourceChange["change"]): boolean => importing !== undefined && importing !== null;

function actionOf({ mode, previous_address: movedFrom, change }: ResourceChange): PlannedAction | undefined {
  const { actions } = change;
  // Of a data source nothing but its reading is a change.
  if (mode !== "managed") return actions.includes("read") ? "read" : undefined;
  // "create", "delete"; "delete", "create"; and "create", "forget", which leaves the old one as it is.
  if (actions.length > 1) return "replace";
  if (actions.includes("create")) return "create";
  if (actions.includes("delete")) return "destroy";
  if (actions.includes("update")) return "update";
  if (actions.includes("forget")) return "forget";
  if (isImport(change)) return "import";
  return movedFrom === undefined ? undefined : "move";
}

/** A mark may be a tree: of a block, of a list. */
function anyTrue(mark: unknown): boolean {
  if (typeof mark === "object" && mark !== null) return Object.values(mark).some(anyTrue);
  return mark === true;
}
