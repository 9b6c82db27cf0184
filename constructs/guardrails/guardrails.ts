/**
 * Applies the guardrails as a cdktf Aspect. Every resource in a stack is checked, and any violation fails the synth.
 */
import { Aspects, TerraformDataSource, TerraformResource, TerraformStack, type App, type IAspect } from "cdktf";
import type { IConstruct } from "constructs";
import { findDuplicatePairErrors, ingestedPairs, type MarketCatalog } from "../../contracts/markets";
import type { Secret } from "../../contracts/secrets";
import { Duration } from "../../contracts/units";
import { MARKET_CATALOG_VARIABLE_PATH } from "../../contracts/variables";
import { unescapeTemplates } from "../nomad/job";
import { protectedResource } from "./protected";
import { isBatch, type UnvalidatedJob } from "./rule";
import { jobViolations } from "./rules";
import { secretStoreViolations, type SecretResourceArguments } from "./secret-store";
import { detectSecrets } from "./secrets";

export interface GuardrailsProps {
  /** Whether resources that hold data or must be singletons need `prevent_destroy`. */
  readonly protect: boolean;
  /**
   * Whether BINGX_MARKET_DATA_PAIRS deliberately differs from the union of the gold and crypto trading pairs. If so,
   * the guardrails accept the difference.
   */
  readonly pairsOverridden: boolean;
  /** The environment's secret catalog. @default the built-in catalog (SECRETS) */
  readonly secrets?: readonly Secret[];
}

/** A resource's synthesized arguments, including overrides. */
interface ResourceArguments extends SecretResourceArguments {
  readonly jobspec?: unknown;
  readonly detach?: unknown;
  readonly timeouts?: Readonly<Record<string, string | undefined>>;
  readonly lifecycle?: { readonly prevent_destroy?: unknown; readonly create_before_destroy?: unknown };
  readonly items?: Readonly<Record<string, string | undefined>>;
}

export class Guardrails implements IAspect {
  private readonly visited = new WeakSet<IConstruct>();

  constructor(private readonly props: GuardrailsProps) {}

  /**
   * Adds the guardrails to a stack, or to every stack of an app. cdktf ignores Aspects on an app, so the Aspect is
   * added to each existing stack. An app-level validation then checks the constructs that it did not visit, such as
   * later stacks.
   */
  static on(scope: App | TerraformStack, props: GuardrailsProps): void {
    const guardrails = new Guardrails(props);
    for (const stack of scope.node.findAll().filter((node) => TerraformStack.isStack(node)))
      Aspects.of(stack).add(guardrails);
    if (!TerraformStack.isStack(scope))
      scope.node.addValidation({
        validate: () =>
          scope.node
            .findAll()
            .filter((node) => !guardrails.visited.has(node))
            .flatMap((node) => guardrails.violations(node)),
      });
  }

  visit(node: IConstruct): void {
    this.visited.add(node);
    // Defer the check until validation, because another Aspect may still change the resource.
    if (isResourceOrDataSource(node)) node.node.addValidation({ validate: () => this.violations(node) });
  }

  private violations(node: IConstruct): string[] {
    if (!isResourceOrDataSource(node)) return [];
    return [
      ...secretStoreViolations(
        node.terraformResourceType,
        node.node.path,
        () => synthesizedArguments(node),
        this.props.secrets,
      ),
      ...(TerraformResource.isTerraformResource(node) ? this.resourceViolations(node) : []),
    ];
  }

  private resourceViolations(node: TerraformResource): string[] {
    const type = node.terraformResourceType;
    const where = node.node.path;
    switch (type) {
      case "nomad_job":
        return this.jobResourceViolations(where, synthesizedArguments(node));
      case "nomad_variable": {
        const block = synthesizedArguments(node);
        return block?.path === MARKET_CATALOG_VARIABLE_PATH
          ? marketVariableViolations(block, this.props.pairsOverridden)
          : [];
      }
      default:
        return protectedResource(type, where) ? this.protectionViolations(type, where, synthesizedArguments(node)) : [];
    }
  }

  private jobResourceViolations(where: string, block: ResourceArguments | undefined): string[] {
    if (!block) return [];
    const job = parseJob(block.jobspec);
    if (!job)
      return [
        `[readable-jobs] ${where}: jobspec is not a JSON job: the guardrails cannot check it. Fix: create the job with NomadJob`,
      ];
    return [
      ...jobViolations(job, this.props.secrets),
      ...healthWaitViolations(job, block),
      ...this.protectionViolations("nomad_job", where, block, job.ID),
      ...(block.lifecycle?.create_before_destroy
        ? [`[protected] ${job.ID}: has create_before_destroy: the old and new job would both run. Fix: remove it`]
        : []),
    ];
  }

  private protectionViolations(
    type: string,
    where: string,
    block: ResourceArguments | undefined,
    job?: string,
  ): string[] {
    const row = this.props.protect ? protectedResource(type, where, job) : undefined;
    if (!row || row.madeAnew || !block || block.lifecycle?.prevent_destroy === true) return [];
    return [
      `[protected] ${job ?? `${where} (${type})`}: has no prevent_destroy although the environment sets protect: ` +
        `a rename or a replacement would destroy it, and ${row.loss}. Fix: set lifecycle.preventDestroy`,
    ];
  }
}

function isResourceOrDataSource(node: IConstruct): node is TerraformResource | TerraformDataSource {
  return TerraformResource.isTerraformResource(node) || TerraformDataSource.isTerraformDataSource(node);
}

/**
 * Returns a resource's synthesized arguments, or undefined if the resource was moved and is synthesized under another
 * address.
 */
function synthesizedArguments(node: TerraformResource | TerraformDataSource): ResourceArguments | undefined {
  const { resource, data } = node.toTerraform() as Partial<
    Record<"resource" | "data", Record<string, Record<string, ResourceArguments>>>
  >;
  const types = resource ?? data;
  return types && Object.values(Object.values(types)[0])[0];
}

/** Parses the `jobspec` of a nomad_job resource. Returns undefined if it is not a JSON job. */
export function parseJob(jobspec: unknown): UnvalidatedJob | undefined {
  try {
    const job = JSON.parse(unescapeTemplates(String(jobspec))) as UnvalidatedJob;
    return Array.isArray(job.TaskGroups) ? job : undefined;
  } catch {
    return undefined;
  }
}

function healthWaitViolations(job: UnvalidatedJob, block: ResourceArguments): string[] {
  // A batch job has no deployment to wait for.
  if (isBatch(job)) return [];
  // Use the longer of the two deadlines: a progress deadline of 0 is disabled, and the healthy deadline then ends the
  // deployment.
  const longest = Math.max(
    0,
    ...(job.TaskGroups ?? []).flatMap(({ Update }) => [Update?.ProgressDeadline ?? 0, Update?.HealthyDeadline ?? 0]),
  );
  const messages =
    block.detach === false
      ? []
      : [
          "detach is not false: the apply would finish before the deployment is healthy, and hide an auto-revert. Fix: create the job with NomadJob",
        ];
  for (const action of ["create", "update"]) {
    const timeout = block.timeouts?.[action];
    if (!timeout || Duration.parse(timeout).nanoseconds <= longest)
      messages.push(
        `the ${action} timeout (${timeout ?? "5m by default"}) does not exceed the job's progress ` +
          `and healthy deadlines: the apply would time out first. Fix: create the job with NomadJob`,
      );
  }
  return messages.map((message) => `[waits-for-health] ${job.ID}: ${message}`);
}

function marketVariableViolations({ items = {} }: ResourceArguments, overridden: boolean): string[] {
  const list = (key: string) => (items[key] ?? "").split(",").filter(Boolean);
  const catalog: MarketCatalog = { gold: list("MARKET_GOLD_PAIRS"), crypto: list("MARKET_CRYPTO_PAIRS") };
  const messages = findDuplicatePairErrors(catalog);
  if (!overridden && items.BINGX_MARKET_DATA_PAIRS !== ingestedPairs(catalog).join(","))
    messages.push(
      "BINGX_MARKET_DATA_PAIRS is not MARKET_GOLD_PAIRS followed by MARKET_CRYPTO_PAIRS, with aliases removed: a symbol would be ingested twice, or not at all. " +
        "Fix: build all three with marketCatalogToEnvVars (contracts/markets.ts), or set markets.bingxOverride",
    );
  return messages.map((message) => `[one-catalog] ${MARKET_CATALOG_VARIABLE_PATH}: ${message}`);
}

/**
 * Returns a violation for each kind of secret in a synthesized stack. It scans the final text, so no construct can
 * bypass it.
 */
export function findSecretsInStackJson(stackId: string, text: string): string[] {
  return detectSecrets(text).map(
    (what) =>
      `[no-secret-in-synth] ${stackId}: the synthesized stack contains what looks like ${what}: it would leak into plans and logs. Fix: read it from the secret store at run time`,
  );
}

/**
 * The guardrail rules that check Terraform resources instead of jobs. Each rule's `defects` lists test cases with an
 * invalid resource, which the rule must reject.
 */
export const RESOURCE_RULES: readonly {
  readonly id: string;
  readonly rule: string;
  readonly defects: readonly string[];
}[] = [
  {
    id: "readable-jobs",
    rule: "Every nomad_job is JSON that the guardrails can read",
    defects: ["a jobspec in HCL, into which no rule can look", "a resource of no class of its own"],
  },
  {
    id: "waits-for-health",
    rule: "`nomad_job` uses detach=false, and its timeouts exceed the progress and healthy deadlines",
    defects: [
      "detach left at its default",
      "a create timeout at its default",
      "an update timeout below the progress deadline",
      "an update timeout below the healthy deadline",
    ],
  },
  {
    id: "protected",
    rule:
      "With `protect`, the worker and resources that hold data, keys or auth methods have prevent_destroy " +
      "(constructs/guardrails/protected.ts). No job has create_before_destroy",
    defects: [
      "Postgres without prevent_destroy",
      "MinIO without prevent_destroy",
      "Convex without prevent_destroy",
      "a worker without prevent_destroy",
      "prevent_destroy overridden",
      "create_before_destroy",
      "a namespace without prevent_destroy",
      "a secrets mount without prevent_destroy",
      "the login to Vault without prevent_destroy",
      "the login to Consul without prevent_destroy",
      "the authority's key without prevent_destroy",
      "the authority's certificate without prevent_destroy",
      "random bytes without prevent_destroy",
      "the switches without prevent_destroy",
    ],
  },
  {
    id: "one-catalog",
    rule: "Gold and Crypto pairs come from one catalog: no duplicates, no overlap, `BINGX_MARKET_DATA_PAIRS` is their union in order unless overridden",
    defects: ["pairs that are not the union of the sections", "a pair in both sections"],
  },
  {
    id: "no-secret-in-state",
    rule: "No resource or data source reads or writes a secret in Vault or Nomad Variables",
    defects: ["a secret variable as a resource", "a secret variable as a data source", "a Vault secret as a resource"],
  },
  {
    id: "own-secrets",
    rule: "A job's Nomad policy reads its own secret variables by exact path, and no others; the reader's policy reads none",
    defects: [
      "another job's secrets in a job's policy",
      "a glob that covers secrets",
      "replaced secrets in a job's policy",
      "write access to a job's own secrets",
      "secrets for every job of the namespace",
      "secrets for the reader token",
    ],
  },
  {
    id: "no-secret-in-synth",
    rule: "No secret value in synthesized JSON",
    defects: ["a private key in the stack", "a Vault token in the stack", "a Tailscale key in the stack"],
  },
];

/** @deprecated Use {@link findSecretsInStackJson}. */
export { findSecretsInStackJson as secretsInSynthesized };
