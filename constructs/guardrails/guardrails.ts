/**
 * Applies the guardrails as a cdktf Aspect. Every resource in a stack is checked, and any violation fails the synth.
 */
import { Aspects, TerraformDataSource, TerraformResource, TerraformStack, type App, type IAspect } from "cdktf";
import type { IConstruct } from "constructs";
import { unescapeTemplates } from "../../contracts/escaping";
import { findDuplicatePairErrors, ingestedPairs, type MarketCatalog } from "../../contracts/markets";
import type { Secret } from "../../contracts/secrets";
import { Duration } from "../../contracts/units";
import { MARKET_CATALOG_VARIABLE_PATH } from "../../contracts/variables";
import type { Environment } from "../../environments/schema";
import { isWellTyped } from "./fields";
import { protectedResource } from "./protected";
import { isBatch, type UnvalidatedJob } from "./rule";
import { jobViolations } from "./rules";
import { secretStoreViolations, type SecretResourceArguments } from "./secret-store";
import { detectSecrets } from "./secrets";
import { applyWaivers, findWaiverErrors } from "./waivers";

export { RESOURCE_RULES } from "./resource-rules";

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
  /** The environment, for its waivers and for the rules that compare a job with it. @default no waivers */
  readonly environment?: Environment;
}

/** A resource's synthesized arguments, including overrides. */
interface ResourceArguments extends SecretResourceArguments {
  readonly jobspec?: unknown;
  readonly json?: unknown;
  readonly detach?: unknown;
  readonly timeouts?: Readonly<Record<string, string | undefined>>;
  readonly lifecycle?: { readonly prevent_destroy?: unknown; readonly create_before_destroy?: unknown };
  readonly items?: Readonly<Record<string, string | undefined>>;
}

/** A nomad_job resource whose job the guardrails can read. */
interface JobResource {
  readonly where: string;
  readonly block: ResourceArguments;
  readonly job: UnvalidatedJob;
}

export class Guardrails implements IAspect {
  private readonly visited = new WeakSet<IConstruct>();
  private jobs: readonly JobResource[] | undefined;
  /** Each job is read once for the list of all jobs, and again for its own checks. */
  private readonly parsed = new Map<unknown, UnvalidatedJob | undefined>();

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
            .flatMap((node) => guardrails.violations(node))
            .concat(guardrails.waiverErrors(scope)),
      });
  }

  private parseOnce(jobspec: unknown): UnvalidatedJob | undefined {
    if (!this.parsed.has(jobspec)) this.parsed.set(jobspec, parseJob(jobspec));
    return this.parsed.get(jobspec);
  }

  /** Returns the well-typed jobs of all stacks, as they were when the first one was validated. */
  private listJobs(scope: IConstruct): readonly JobResource[] {
    return (this.jobs ??= scope.node.root.node.findAll().flatMap((node) => {
      const isJob = TerraformResource.isTerraformResource(node) && node.terraformResourceType === "nomad_job";
      const block = isJob ? synthesizedArguments(node) : undefined;
      const job = block && this.parseOnce(block.jobspec);
      return block && job && isWellTyped(job) ? [{ where: node.node.path, block, job }] : [];
    }));
  }

  private waiverErrors(app: App): string[] {
    const jobs = this.listJobs(app);
    return findWaiverErrors(
      this.props.environment?.waivers ?? [],
      jobs.map(({ job }) => String(job.ID)),
      (id) => jobs.filter(({ job }) => job.ID === id).flatMap((found) => this.readableJobViolations(app, found)),
    );
  }

  visit(node: IConstruct): void {
    this.visited.add(node);
    // Defer the check until validation, because another Aspect may still change the resource.
    if (isResourceOrDataSource(node) || TerraformStack.isStack(node))
      node.node.addValidation({ validate: () => this.violations(node) });
  }

  private violations(node: IConstruct): string[] {
    if (TerraformStack.isStack(node)) return stackOverrideViolations(node);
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
        return this.jobResourceViolations(node);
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

  private jobResourceViolations(node: TerraformResource): string[] {
    const [where, block] = [node.node.path, synthesizedArguments(node)];
    if (!block) return [];
    const job = block.json === true ? this.parseOnce(block.jobspec) : undefined;
    if (!job) return [unreadableJob(where, "jobspec is not a JSON job")];
    if (/(?<!\$)\$\{|(?<!%)%\{/.test(String(block.jobspec)))
      return [unreadableJob(where, "jobspec has a ${…} or %{…} that Terraform would evaluate")];
    const violations = this.readableJobViolations(node, { where, block, job });
    return applyWaivers(String(job.ID), violations, this.props.environment?.waivers ?? []);
  }

  /** Returns a job's violations, including those that are waived. */
  private readableJobViolations(scope: IConstruct, { where, block, job }: JobResource): string[] {
    const all = this.listJobs(scope);
    const others = all.filter((other) => other.where !== where);
    const violations = jobViolations(
      job,
      this.props.secrets,
      this.props.environment,
      others.map((other) => other.job),
    );
    if (!isWellTyped(job)) return violations;
    return [
      ...violations,
      ...all
        .filter((other) => other.job.ID === job.ID && other.job.Namespace === job.Namespace)
        .slice(0, 1)
        .filter((first) => first.where !== where)
        .map(
          (other) =>
            `[readable-jobs] ${job.ID}: both ${where} and ${other.where} register it, so each apply would overwrite the other. ` +
            "Fix: rename your job, or change a generated one with the environment's patches",
        ),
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

function unreadableJob(where: string, what: string): string {
  return `[readable-jobs] ${where}: ${what}: the guardrails cannot check it. Fix: create the job with HclJob, or change a generated one with the environment's patches`;
}

/** Refuses `stack.addOverride("resource.nomad_job…")`, which cdktf applies after the resources were checked. */
function stackOverrideViolations(stack: TerraformStack): string[] {
  const { rawOverrides } = stack as unknown as { readonly rawOverrides: { readonly resource?: object } };
  return "nomad_job" in (rawOverrides.resource ?? {})
    ? [unreadableJob(stack.node.path, "an override of the stack changes a nomad_job")]
    : [];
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
          "detach is not false: the apply would finish before the deployment is healthy, and hide an auto-revert. Fix: create the job with HclJob",
        ];
  for (const action of ["create", "update"]) {
    const timeout = block.timeouts?.[action];
    if (!timeout || Duration.parse(timeout).nanoseconds <= longest)
      messages.push(
        `the ${action} timeout (${timeout ?? "5m by default"}) does not exceed the job's progress ` +
          `and healthy deadlines: the apply would time out first. Fix: create the job with HclJob`,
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
