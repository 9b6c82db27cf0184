import { NomadApi } from "../../../scripts/systems/nomad/api";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { lab as labInput } from "../../../lab/environments/lab";
import { parseEnvironment } from "../../../environments/parse";
import { findDeadAllocations } from "../../../scripts/systems/nomad/dead-allocations";
import { findFailedDeployment, parseFailedJobs } from "../../../scripts/systems/nomad/failed-deployments";
import { explainFailedDeploymentCommand } from "../../../scripts/deploy/why/command";
import { parsed } from "../../command/support/parsed";
import { expectTranscript } from "../../command/support/transcript";
import type { Environment } from "../../../environments/schema";
import { environment } from "../../jobs/support/example-environment";
import { ALLOCATION } from "../../systems/support/nomad-doubles";

const death = (ID: string, NodeID: string, CreateIndex: number, ClientStatus: string) => ({
  ...ALLOCATION,
  ID,
  NodeID,
  NodeName: NodeID.replace("node", "server"),
  TaskGroup: "gateway",
  DesiredStatus: "run",
  ClientStatus,
  CreateIndex,
  TaskStates: {
    haproxy: {
      State: "dead",
      Failed: true,
      Restarts: 0,
      Events: [
        { Type: "Received", Time: 0, DisplayMessage: "" },
        { Type: "Setup Failure", Time: 0, DisplayMessage: 'pre-run hook "identity" failed' },
      ],
    },
  },
});

/** A double of Nomad's API with one job whose newest deployment failed and was followed by its revert. */
const ANSWERS: Readonly<Record<string, unknown>> = {
  "/v1/job/gvfx-api/deployments": [
    {
      ID: "d1",
      JobVersion: 1,
      Status: "successful",
      StatusDescription: "Deployment completed successfully",
      CreateIndex: 10,
    },
    { ID: "d3", JobVersion: 3, Status: "running", StatusDescription: "Deployment is running", CreateIndex: 30 },
    {
      ID: "d2",
      JobVersion: 2,
      Status: "failed",
      StatusDescription: "Failed due to unhealthy allocations - rolling back to job version 1",
      CreateIndex: 20,
    },
  ],
  "/v1/job/gvfx-quiet/deployments": [
    { ID: "d4", JobVersion: 1, Status: "successful", StatusDescription: "", CreateIndex: 1 },
  ],
  "/v1/job/gvfx-mended/deployments": [
    {
      ID: "d5",
      JobVersion: 5,
      Status: "failed",
      StatusDescription: "Failed due to unhealthy allocations - rolling back to job version 4",
      CreateIndex: 1,
    },
    { ID: "d7", JobVersion: 7, Status: "successful", StatusDescription: "", CreateIndex: 2 },
  ],
  "/v1/job/gvfx-gateway/deployments": [
    { ID: "d8", JobVersion: 1, Status: "successful", StatusDescription: "", CreateIndex: 1 },
  ],
  "/v1/job/gvfx-gateway": { Type: "system", Stop: false },
  "/v1/job/gvfx-gateway/allocations": [
    death("dead-of-1", "node-1", 5, "failed"),
    death("old-of-2", "node-2", 4, "failed"),
    death("new-of-2", "node-2", 6, "running"),
    death("dead-of-3", "node-3", 5, "failed"),
  ],
  "/v1/job/gvfx-backup-stream": {
    Type: "system",
    Stop: false,
    TaskGroups: [{ Constraints: [{ LTarget: "${node.unique.name}", Operand: "!=", RTarget: "server-1" }] }],
  },
  "/v1/job/gvfx-backup-stream/allocations": [death("stream-of-2", "node-2", 6, "running")],
  "/v1/allocations": [],
  "/v1/nodes": [
    ["node-1", "ready"],
    ["node-2", "ready"],
    ["node-3", "down"],
  ].map(([ID, Status]) => ({
    ID,
    Name: ID.replace("node", "server"),
    Status,
    SchedulingEligibility: "eligible",
    Drain: false,
  })),
  "/v1/deployment/allocations/d2": [
    {
      ...ALLOCATION,
      ID: "0123456789ab",
      NodeName: "server-1",
      ClientStatus: "failed",
      DeploymentStatus: { Healthy: false },
      TaskStates: {
        api: {
          State: "dead",
          Failed: true,
          Restarts: 3,
          Events: [
            { Type: "Received", Time: 0, DisplayMessage: "Task received by client" },
            { Type: "Terminated", Time: 0, DisplayMessage: "Exit Code: 1" },
            { Type: "Not Restarting", Time: 0, DisplayMessage: "Exceeded allowed attempts 3" },
          ],
        },
      },
    },
    {
      ...ALLOCATION,
      ID: "fedcba987654",
      NodeName: "server-2",
      ClientStatus: "running",
      DeploymentStatus: { Healthy: true },
      TaskStates: {},
    },
  ],
  "/v1/job/gvfx-api/versions": {
    Versions: [
      {
        Version: 2,
        TaskGroups: [
          {
            Services: [{ Name: "gvfx-api-alloc", Checks: [{ Type: "http", Path: "/health", Interval: 5e9 }] }],
            Tasks: [{ Name: "api", Config: { image: "registry.example.com/backend@sha256:bad" } }],
          },
        ],
      },
    ],
  },
};

let server: Server;
let address = "";

beforeAll(async () => {
  server = createServer((request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? "/", "http://localhost");
    const body = ANSWERS[pathname];
    const allowed = request.headers["x-nomad-token"] === "reader" && searchParams.get("namespace") === "gvfx";
    response.writeHead(!allowed ? 403 : body ? 200 : 404).end(JSON.stringify(allowed ? (body ?? "") : ""));
  }).listen(0, "127.0.0.1");
  await new Promise((done) => server.once("listening", done));
  address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
});
afterAll(() => server.close());

/** Runs `gvfx why`, and compares its output with the transcript's scene. */
async function why(
  scene: string,
  args: readonly string[],
  env: Environment,
  variables: Readonly<Record<string, string>> = { NOMAD_TOKEN: "reader", NOMAD_CACERT: "ca.pem" },
): Promise<void> {
  const [written, errorOutput]: string[][] = [[], []];
  const command = explainFailedDeploymentCommand(() => env, {
    variables,
    readFile: () => "ca",
    write: (text) => written.push(text),
  });
  await parsed(command, args, (text) => void errorOutput.push(text));
  const status = process.exitCode;
  process.exitCode = undefined;
  expectTranscript(
    "why",
    args,
    { written: written.join("\n"), errorOutput: errorOutput.join("\n"), status },
    [],
    scene,
  );
}
const here = (): Environment => ({ ...environment, nomad: { ...environment.nomad, address, namespace: "gvfx" } });

const nomad = (token = "reader") => new NomadApi({ addresses: [address], token, namespace: "gvfx" });

test("finds a job's failed Nomad deployment although an auto-revert followed it, and returns its version, image and failed allocations", async () => {
  expect(await findFailedDeployment(nomad(), "gvfx-api")).toMatchObject({
    version: 2,
    images: ["registry.example.com/backend@sha256:bad"],
    allocations: [{ id: "0123456789ab", node: "server-1" }],
  });
});

test("no failed deployment is reported for a job whose newest deployment succeeded", async () => {
  expect(await findFailedDeployment(nomad(), "gvfx-quiet")).toBeUndefined();
  // A job that failed earlier and has been fixed since.
  expect(await findFailedDeployment(nomad(), "gvfx-mended")).toBeUndefined();
});

test("looking up a failed deployment with a Nomad token that lacks read access throws a 403 instead of finding nothing", async () => {
  await expect(findFailedDeployment(nomad("other"), "gvfx-api")).rejects.toMatchObject({ status: 403 });
});

test("the unhealthy jobs are parsed from Terraform's output", () => {
  expect(
    parseFailedJobs(
      "Error: ...\n\n  with nomad_job.gvfx-api,\n  on cdk.tf.json line 1\n  with nomad_job.gvfx-worker,\n  with nomad_job.gvfx-api,\n",
    ),
  ).toEqual(["gvfx-api", "gvfx-worker"]);
  expect(parseFailedJobs("  with consul_keys.switches,\n")).toEqual([]);
});

test("gvfx why exits with 1 when a deployment failed, and says where to get a token when there is none", async () => {
  await why("", ["gvfx-api", "gvfx-gateway"], here());
  await why("no token", [], here(), {});
});

test("for the lab environment, gvfx why takes its Nomad token from the lab's Terraform state, not the shell, and points to the lab's logs", async () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-why-"));
  const lab = { ...parseEnvironment("lab", labInput), backend: { kind: "local", folder } as const };
  const env = { ...lab, nomad: { ...lab.nomad, address } };
  const state = (stack: string, outputs: Readonly<Record<string, string>>) =>
    writeFileSync(
      join(folder, `${stack}.tfstate`),
      JSON.stringify({
        outputs: Object.fromEntries(Object.entries(outputs).map(([name, value]) => [name, { value }])),
      }),
    );
  const ofLab = (scene: string) =>
    why(scene, ["gvfx-api"], env, { NOMAD_TOKEN: "of another cluster", NOMAD_CACERT: "ca.pem" });
  try {
    await ofLab("the lab is not up");
    state("lab", { ca: "", "consul-token": "", "vault-token": "", "ssh-private-key": "" });
    await ofLab("the lab has no foundation");
    state("foundation", { "management-token": "all", "reader-token": "reader", "nomad-ca": "" });
    await ofLab("in the lab");
  } finally {
    rmSync(folder, { recursive: true });
  }
});

describe("a system job that failed", () => {
  test("is reported as dead on each healthy node where its newest allocation failed", async () => {
    const dead = await findDeadAllocations(nomad(), "gvfx-gateway");
    // In an adopted cluster, only the app nodes count.
    expect(await findDeadAllocations(nomad(), "gvfx-gateway", [dead[0].node])).toEqual([dead[0]]);
    expect(await findDeadAllocations(nomad(), "gvfx-gateway", ["another"])).toEqual([]);
    expect(dead).toEqual([
      {
        job: "gvfx-gateway",
        id: "dead-of-1",
        node: "server-1",
        reason: 'haproxy: Setup Failure: pre-run hook "identity" failed',
      },
    ]);
  });

  test("a system job is not reported as dead on a node that its constraint excludes", async () => {
    expect(await findDeadAllocations(nomad(), "gvfx-backup-stream")).toEqual([]);
  });

  test("the dead-allocation check returns nothing for a job that is not a system job, and throws a 403 for a token without read access", async () => {
    expect(await findDeadAllocations(nomad(), "gvfx-quiet")).toEqual([]);
    await expect(findDeadAllocations(nomad("other"), "gvfx-gateway")).rejects.toMatchObject({ status: 403 });
  });

  test("makes gvfx why exit with 1, whereas it exits with 0 for a healthy job", async () => {
    await why("a dead system job", ["gvfx-gateway"], here());
    await why("healthy", ["gvfx-quiet"], here());
  });
});
