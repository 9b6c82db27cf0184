/**
 * Deploys an operator's own job file. The job is converted to Nomad's API form and submitted as such, so that the
 * guardrails check, and a diff describes, exactly what Nomad receives.
 */
import { dirname } from "node:path";
import type { Job } from "@cdktf/provider-nomad/lib/job";
import { Token, type ITerraformDependable } from "cdktf";
import { Construct } from "constructs";
import { ProblemError } from "../../contracts/problem";
import { HOST_NETWORK, JOBS } from "../../contracts/services";
import type { Environment } from "../../environments/schema";
import { admitToConsul } from "../consul/own-jobs";
import {
  collectNestedStrings,
  isBatch,
  type UnvalidatedGroup,
  type UnvalidatedJob,
  type UnvalidatedTask,
} from "../guardrails/rule";
import type { ApiJob } from "./api";
import { findEnvironment, recordWaiversOf } from "./environment-jobs";
import { evaluateJobs, parseHcl, readOrReport, type Report } from "./hcl-syntax";
import { convertHclJobs } from "./hcl-to-api";
import { computeDeployTimeout, declareJobResource } from "./job";
import { NODE_TAILNET_ADDRESS, onAppNodes } from "./placement";

export interface HclJobProps {
  /** Path of the job file, relative to the project. @default `hcl` applies */
  readonly file?: string;
  /** Text of the job. @default `file` applies */
  readonly hcl?: string;
  /** Literal values for the job's `variable` blocks. @default each block's default */
  readonly variables?: Readonly<Record<string, unknown>>;
  /** Resources to apply before this job. @default none */
  readonly dependsOn?: ITerraformDependable[];
}

/** A Nomad job in HCL. The apply waits until its deployment is healthy. */
export class HclJob extends Construct {
  readonly resource: Job;

  constructor(scope: Construct, id: string, props: HclJobProps) {
    super(scope, id);
    const mistakes: string[] = [];
    const report: Report = (message) => void mistakes.push(message);
    const env = findEnvironment(this);
    if (!env) report("the platform's stacks are not declared yet. Fix: call declareStacks(app, environment) first");
    const written = readJob(props, report);
    const job = env && written && completeJob(written, env, props.file ?? "main.ts", report);
    if (job) admitToConsul(this, env, job, report);
    if (!job || mistakes.length > 0)
      throw new ProblemError(
        "invalid-hcl-job",
        { job: this.node.path },
        `${props.file ?? "The HCL"} (${this.node.path}) cannot be deployed:\n` +
          [...new Set(mistakes)].map((message) => `  ${message}`).join("\n"),
      );
    const timeout = computeDeployTimeout(job, env.nodes.length);
    this.resource = declareJobResource(this, job as ApiJob, timeout, { dependsOn: props.dependsOn });
    recordWaiversOf(this, env, job.ID!);
  }
}

function readJob({ file, hcl, variables = {} }: HclJobProps, report: Report): UnvalidatedJob | undefined {
  if ((file === undefined) === (hcl === undefined)) return void report("Fix: pass either file or hcl");
  if (collectNestedStrings([hcl, variables]).some(Token.isUnresolved))
    return void report(
      "it refers to a Terraform value, which the guardrails cannot check. " +
        "Fix: write the value to the Nomad variable nomad/jobs/ID, and read that in a template",
    );
  const text = hcl ?? readOrReport(file!, report);
  const tree = text === undefined ? undefined : parseHcl(text, file ?? "hcl", report);
  if (!tree) return undefined;
  const jobs = convertHclJobs(evaluateJobs(tree, { variables, folder: dirname(file ?? ".") }, report), report);
  return jobs.length === 1 ? jobs[0] : void report(`it has ${jobs.length} jobs. Fix: write one job "NAME" { … }`);
}

/** A job's ID becomes the name of its Terraform resource and of its Consul role. */
const JOB_ID = /^[A-Za-z][\w-]*$/;

/** Places a job in the environment, and writes out the defaults that the guardrails read. */
function completeJob(job: UnvalidatedJob, env: Environment, source: string, report: Report): UnvalidatedJob {
  const { namespace, region, datacenter } = env.nomad;
  const { ID = "", Namespace = namespace, Region = region, Datacenters = [datacenter] } = job;
  if (!JOB_ID.test(ID) || Object.values<string>(JOBS).includes(ID))
    report(`"${ID}" cannot be its ID. Fix: use letters, digits, "-" and "_", and no ID of the platform's jobs`);
  const foreign = [
    Namespace !== namespace && `namespace ${Namespace}: the deployer's token is valid only in ${namespace}`,
    Region !== region && `region ${Region}: the nodes are in ${region}`,
    ![Datacenters].flat().some((name) => name === datacenter || name === "*") &&
      `datacenters ${Datacenters}: the nodes are in ${datacenter}`,
  ];
  for (const what of foreign)
    if (what) report(`it names ${what}. Fix: remove that line, and the environment's applies`);
  return {
    Type: "service",
    ...job,
    Namespace,
    Region,
    Datacenters,
    Meta: { rationale: `set in ${source}`, ...job.Meta },
    TaskGroups: (job.TaskGroups ?? []).map((group) => completeGroup(group, job, env)),
  };
}

/** Nomad's default policies, in nanoseconds. */
const SERVICE_RESTART = { Attempts: 2, Interval: 1800e9, Delay: 15e9, Mode: "fail" };
const BATCH_RESTART = { Attempts: 3, Interval: 86_400e9, Delay: 15e9, Mode: "fail" };
const UPDATE = { MaxParallel: 1 };

function completeGroup(group: UnvalidatedGroup, job: UnvalidatedJob, env: Environment): UnvalidatedGroup {
  const inherited = job as { readonly Update?: object; readonly Reschedule?: object };
  const onTailnet = <Port extends object>(ports?: readonly Port[]): Port[] | undefined =>
    ports?.map((port) => ({ HostNetwork: HOST_NETWORK, ...port }));
  return {
    ...group,
    Constraints: [
      ...(group.Constraints ?? []),
      ...onAppNodes(env).map((c) => ({ LTarget: c.attribute, Operand: c.operator, RTarget: c.value })),
    ],
    Networks: group.Networks?.map((network) => ({
      ...network,
      DynamicPorts: onTailnet(network.DynamicPorts),
      ReservedPorts: onTailnet(network.ReservedPorts),
    })),
    RestartPolicy: { ...(isBatch(job) ? BATCH_RESTART : SERVICE_RESTART), ...group.RestartPolicy },
    ...(!isBatch(job) && { Update: { ...UPDATE, ...inherited.Update, ...group.Update } }),
    ...((job.Type ?? "service") === "service" && {
      ReschedulePolicy: { Unlimited: true, ...inherited.Reschedule, ...group.ReschedulePolicy },
    }),
    Tasks: group.Tasks?.map((task) => completeTask(task, group)),
  };
}

function completeTask(task: UnvalidatedTask, { Networks = [] }: UnvalidatedGroup): UnvalidatedTask {
  const hasOwnDns = Networks.some((network) => "DNS" in network || "Mode" in network) || task.Config?.network_mode;
  return {
    ...task,
    // As in the generated jobs: resolve Consul's names, and pull a public image without a login.
    Config: { ...(!hasOwnDns && { dns_servers: [NODE_TAILNET_ADDRESS] }), auth_soft_fail: true, ...task.Config },
    Templates: task.Templates?.map((template) => ({ ChangeMode: "restart", ...template })),
    Vault: task.Vault && { ChangeMode: "restart", ...task.Vault },
  };
}
