/**
 * Workspace runs, and a simulated agent that runs the real Terraform on the uploaded configuration. A run with changes
 * waits for confirmation. Based on go-tfe v1.111.2: run.go, configuration_version.go, plan.go, apply.go, logreader.go.
 */
import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Organization, Workspace } from "./organization";
import {
  okReply,
  createdReply,
  NOT_FOUND,
  paginatedReply,
  errorReply,
  type HcpApiReply,
  type HcpApiRequest,
  type HcpApiRoute,
} from "./protocol";
import type { StateVersions } from "./states";

interface Configuration {
  readonly id: string;
  readonly speculative: boolean;
  archive?: Buffer;
}

type RunStatus =
  | "pending"
  | "planning"
  | "planned"
  | "planned_and_saved"
  | "planned_and_finished"
  | "confirmed"
  | "applying"
  | "applied"
  | "errored"
  | "discarded";

interface RunOptions {
  readonly "save-plan"?: boolean;
  readonly "auto-apply"?: boolean;
  readonly refresh?: boolean;
  readonly "target-addrs"?: readonly string[];
  readonly "replace-addrs"?: readonly string[];
}

interface Run {
  readonly id: string;
  readonly workspace: Workspace;
  readonly configuration?: Configuration;
  readonly requestedOptions: RunOptions;
  status: RunStatus;
  /** The agent's working directory for this run. */
  folder?: string;
  /** The plan, as printed by `terraform show -json`. */
  plan?: Buffer;
  readonly logs: { plan?: string; apply?: string };
}

const FINAL_STATUSES: readonly RunStatus[] = ["planned_and_finished", "applied", "errored", "discarded"];
const CONFIRMABLE_STATUSES: readonly RunStatus[] = ["planned", "planned_and_saved"];
/** First lines of an agent's log. Terraform skips them when it prints an apply log. */
const LOG_HEADER = "Terraform v1.11.4\non linux_amd64\nInitializing plugins and modules...\n";
/** Control characters that mark the start and end of a log. */
const [LOG_START, LOG_END] = ["\u0002", "\u0003"];

export class WorkspaceRuns {
  private readonly configurations: Configuration[] = [];
  private readonly runs: Run[] = [];

  /** @param address returns the server's base URL, for upload and download links */
  constructor(
    private readonly organization: Organization,
    private readonly states: StateVersions,
    private readonly address: () => string,
  ) {}

  /**
   * Simulates a run triggered by another workspace's apply. The run is planned, and blocks the workspace until it is
   * confirmed or discarded.
   */
  addTriggeredRun(workspace: string): void {
    this.runs.push({
      id: this.organization.newId("run"),
      workspace: this.organization.workspace(workspace)!,
      requestedOptions: {},
      status: "planned",
      logs: {},
    });
  }

  /** Discards the runs of a workspace that wait for confirmation. */
  discardWaiting(workspace: string): void {
    for (const run of this.runs)
      if (run.workspace.attributes.name === workspace && run.status === "planned") run.status = "discarded";
  }

  close(): void {
    for (const { folder } of this.runs) if (folder) rmSync(folder, { recursive: true, force: true });
  }

  routes(): HcpApiRoute[] {
    const organizationPath = `^/organizations/${this.organization.name}`;
    const withRun =
      (answer: (run: Run, request: HcpApiRequest) => HcpApiReply) =>
      (request: HcpApiRequest, id: string): HcpApiReply => {
        const run = this.runs.find((one) => one.id === id);
        return run ? answer(run, request) : NOT_FOUND;
      };
    const log = (run: Run, kind: "plan" | "apply"): object => ({
      id: run.id,
      type: kind === "plan" ? "plans" : "applies",
      attributes: {
        status: run.logs[kind] === undefined ? "running" : run.status === "errored" ? "errored" : "finished",
        "has-changes": hasChanges(run),
        "log-read-url": `${this.address()}/files/${run.id}/${kind}-log`,
      },
    });
    return [
      [
        "POST",
        /^\/workspaces\/([^/]+)\/configuration-versions$/,
        ({ data }) => {
          const { speculative } = (data as { readonly attributes: { readonly speculative: boolean } }).attributes;
          const configuration = { id: this.organization.newId("cv"), speculative };
          this.configurations.push(configuration);
          return createdReply(this.configurationDocument(configuration));
        },
      ],
      [
        "GET",
        /^\/configuration-versions\/([^/]+)$/,
        (_request, id) => okReply(this.configurationDocument(this.configurations.find((one) => one.id === id)!)),
      ],
      ["POST", /^\/runs$/, ({ data }) => this.create(data as RunDocument)],
      // The double uses a run's id as the id of its plan and of its apply.
      [
        "GET",
        /^\/runs\/([^/]+)$/,
        withRun((run) => ({
          status: 200,
          body: {
            data: this.runDocument(run),
            included: [log(run, "plan"), this.organization.workspaceDocument(run.workspace)],
          },
        })),
      ],
      ["GET", /^\/runs\/[^/]+\/(?:run-events|task-stages)$/, (request) => paginatedReply(request, [], 100)],
      [
        "POST",
        /^\/runs\/([^/]+)\/actions\/apply$/,
        withRun((run) => {
          if (!CONFIRMABLE_STATUSES.includes(run.status)) return errorReply(409, "transition not allowed");
          run.status = "confirmed";
          void this.apply(run);
          return { status: 202 };
        }),
      ],
      [
        "GET",
        /^\/workspaces\/([^/]+)\/runs$/,
        (request, id) =>
          paginatedReply(
            request,
            this.runs
              .filter(({ workspace }) => workspace.id === id)
              .reverse()
              .map((run) => this.runDocument(run)),
            100,
          ),
      ],
      ["GET", new RegExp(`${organizationPath}/runs/queue$`), (request) => paginatedReply(request, [], 100)],
      ["GET", /^\/plans\/([^/]+)$/, withRun((run) => okReply(log(run, "plan")))],
      [
        "GET",
        /^\/plans\/([^/]+)\/json-output(?:-redacted)?$/,
        withRun(({ plan }) => (plan ? { status: 200, body: plan } : NOT_FOUND)),
      ],
      ["GET", /^\/applies\/([^/]+)$/, withRun((run) => okReply(log(run, "apply")))],
    ];
  }

  fileRoutes(): HcpApiRoute[] {
    return [
      [
        "PUT",
        /^\/files\/([^/]+)\/configuration$/,
        ({ bytes }, id) => {
          this.configurations.find((one) => one.id === id)!.archive = bytes;
          return { status: 200 };
        },
      ],
      [
        "GET",
        /^\/files\/([^/]+)\/(plan|apply)-log$/,
        ({ url }, id, kind) => {
          const text = this.runs.find((run) => run.id === id)?.logs[kind as "plan" | "apply"];
          const [offset, limit] = ["offset", "limit"].map((name) => Number(url.searchParams.get(name)));
          return {
            status: 200,
            body: Buffer.from(text === undefined ? "" : LOG_START + LOG_HEADER + text + LOG_END).subarray(
              offset,
              offset + limit,
            ),
          };
        },
      ],
    ];
  }

  private create({ attributes, relationships }: RunDocument): HcpApiReply {
    const workspace = this.organization.findWorkspaceById(relationships.workspace.data.id)!;
    const run: Run = {
      id: this.organization.newId("run"),
      workspace,
      configuration: this.configurations.find(({ id }) => id === relationships["configuration-version"].data.id),
      requestedOptions: attributes,
      status: "pending",
      logs: {},
    };
    this.runs.push(run);
    void this.plan(run);
    return createdReply(this.runDocument(run));
  }

  private async plan(run: Run): Promise<void> {
    const { requestedOptions, configuration, workspace } = run;
    await waitUntil(() => workspace.attributes.locked !== true);
    run.status = "planning";
    run.folder = mkdtempSync(join(tmpdir(), "gvfx-hcp-run-"));
    writeFileSync(join(run.folder, "configuration.tar.gz"), configuration!.archive!);
    await runProgram(run, "tar", "-xzf", "configuration.tar.gz");
    // Remove the configuration's `cloud` block, because the agent supplies the state as a local file.
    const text = join(run.folder, "cdk.tf.json");
    const { terraform, ...stack } = JSON.parse(readFileSync(text, "utf8")) as { readonly terraform: object };
    writeFileSync(text, JSON.stringify({ ...stack, terraform: { ...terraform, cloud: undefined } }));
    const state = this.states.current(String(workspace.attributes.name));
    if (state !== undefined) writeFileSync(join(run.folder, "terraform.tfstate"), state);

    const options = [
      ...(requestedOptions["target-addrs"] ?? []).map((address) => `-target=${address}`),
      ...(requestedOptions["replace-addrs"] ?? []).map((address) => `-replace=${address}`),
      ...(requestedOptions.refresh === false ? ["-refresh=false"] : []),
    ];
    const init = await runProgram(run, "terraform", "init", "-input=false", "-no-color");
    const planned =
      init.status === 0
        ? await runProgram(
            run,
            "terraform",
            "plan",
            "-input=false",
            "-no-color",
            "-detailed-exitcode",
            "-out=it.tfplan",
            ...options,
          )
        : init;
    if (planned.status === 2)
      run.plan = Buffer.from((await runProgram(run, "terraform", "show", "-json", "it.tfplan")).output);
    run.status =
      planned.status === 0
        ? "planned_and_finished"
        : planned.status !== 2
          ? "errored"
          : configuration!.speculative
            ? "planned_and_finished"
            : requestedOptions["save-plan"]
              ? "planned_and_saved"
              : "planned";
    run.logs.plan = planned.combinedOutput;
    if (run.status === "planned" && requestedOptions["auto-apply"]) await this.apply(run);
  }

  private async apply(run: Run): Promise<void> {
    // Wait for the workspace's other runs to end. Saved plans do not block the workspace.
    await waitUntil(() =>
      this.runs.every(
        (other) =>
          other === run ||
          other.workspace !== run.workspace ||
          other.status === "planned_and_saved" ||
          FINAL_STATUSES.includes(other.status),
      ),
    );
    run.status = "applying";
    const { status, combinedOutput: said } = await runProgram(
      run,
      "terraform",
      "apply",
      "-input=false",
      "-no-color",
      "it.tfplan",
    );
    this.states.saveState(run.workspace, readFileSync(join(run.folder!, "terraform.tfstate")));
    run.status = status === 0 ? "applied" : "errored";
    run.logs.apply = said;
  }

  private configurationDocument({ id, speculative, archive }: Configuration): object {
    return {
      id,
      type: "configuration-versions",
      attributes: {
        speculative,
        status: archive ? "uploaded" : "pending",
        "upload-url": `${this.address()}/files/${id}/configuration`,
      },
    };
  }

  private runDocument(run: Run): object {
    const { id, workspace, status } = run;
    const to = (type: string, other = id): object => ({ data: { id: other, type } });
    return {
      id,
      type: "runs",
      attributes: {
        status,
        "has-changes": hasChanges(run),
        actions: {
          "is-confirmable": CONFIRMABLE_STATUSES.includes(status),
          "is-cancelable": status === "pending",
          "is-discardable": CONFIRMABLE_STATUSES.includes(status),
        },
        permissions: { "can-apply": true },
      },
      relationships: { workspace: to("workspaces", workspace.id), plan: to("plans"), apply: to("applies") },
    };
  }
}

interface RunDocument {
  readonly attributes: RunOptions;
  readonly relationships: Readonly<
    Record<"workspace" | "configuration-version", { readonly data: { readonly id: string } }>
  >;
}

const hasChanges = ({ plan, status }: Run): boolean => plan !== undefined || status === "planned";

async function waitUntil(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise((done) => setTimeout(done, 100));
}

/**
 * Runs a program in a run's folder. Its environment holds the workspace's variables, and none of the API client's
 * credentials.
 */
function runProgram(
  { folder, workspace }: Run,
  name: string,
  ...args: string[]
): Promise<{ readonly status: number; readonly output: string; readonly combinedOutput: string }> {
  const env = {
    PATH: process.env.PATH,
    TF_CLI_CONFIG_FILE: process.env.TF_CLI_CONFIG_FILE,
    TF_IN_AUTOMATION: "1",
    CHECKPOINT_DISABLE: "1",
    ...Object.fromEntries(workspace.variables.map(({ key, value }) => [key, value])),
  };
  return new Promise((done) =>
    execFile(name, args, { cwd: folder, env, maxBuffer: 2 ** 28 }, (error, stdout, stderr) =>
      done({ status: error ? Number(error.code ?? 1) : 0, output: stdout, combinedOutput: stdout + stderr }),
    ),
  );
}
