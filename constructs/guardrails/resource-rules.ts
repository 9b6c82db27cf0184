/** The list of guardrails that guardrails.ts and secret-store.ts apply to Terraform resources. */
import type { Rule } from "./rule";

/**
 * The guardrail rules that check Terraform resources instead of jobs. Each rule's `defects` lists test cases with an
 * invalid resource, which the rule must reject.
 */
export const RESOURCE_RULES: readonly Rule[] = [
  {
    id: "readable-jobs",
    rule: "Every nomad_job is literal JSON that the guardrails can read, and no two have the same job ID",
    waivable: false,
    defects: [
      "a jobspec in HCL, into which no rule can look",
      "a resource of no class of its own",
      "a jobspec that Terraform completes",
      "a jobspec in an override of the stack",
      "two resources for one job",
    ],
  },
  {
    id: "waits-for-health",
    rule: "`nomad_job` uses detach=false, and its timeouts exceed the progress and healthy deadlines",
    waivable: true,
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
    waivable: true,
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
    waivable: false,
    defects: ["pairs that are not the union of the sections", "a pair in both sections"],
  },
  {
    id: "no-secret-in-state",
    rule: "No resource or data source reads or writes a secret in Vault or Nomad Variables",
    waivable: false,
    defects: ["a secret variable as a resource", "a secret variable as a data source", "a Vault secret as a resource"],
  },
  {
    id: "own-secrets",
    rule: "A job's Nomad policy reads its own secret variables by exact path, and no others; the reader's policy reads none",
    waivable: false,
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
    waivable: false,
    defects: ["a private key in the stack", "a Vault token in the stack", "a Tailscale key in the stack"],
  },
];
