/**
 * Tests that out-of-memory kills appear wherever a failure is explained. Nomad's API is a double that returns events in
 * the format of Nomad's task runner.
 */
import { JOB_BUILDERS } from "../../constructs/jobs/catalog";
import { JOB_KEYS } from "../../contracts/services";
import { describeAllocationFailure } from "../../runtime/guardian/allocations";
import { findMemoryLimitField, findOomKills } from "../../runtime/guardian/oom-kills";
import { explainFailedDeploymentCommand } from "../../scripts/deploy/why/command";
import { listEvents } from "../../scripts/health/history/events";
import { NomadApi } from "../../scripts/systems/nomad/api";
import { NomadClient } from "../../scripts/systems/nomad/client";
import { findDeadAllocations } from "../../scripts/systems/nomad/dead-allocations";
import { readNomadHistory } from "../../scripts/systems/nomad/history";
import { parsed } from "../command/support/parsed";
import { expectTranscript } from "../command/support/transcript";
import { double, type Double } from "../guardian/support/doubles";
import { environment, everything, pinned } from "../jobs/support/example-environment";
import { ALLOCATION, NODE } from "./support/nomad-doubles";

const HOUR = 3_600_000;
const terminated = (code: number, oom: boolean) => ({
  Type: "Terminated",
  DisplayMessage: `Exit Code: ${code}${oom ? ', Exit Message: "OOM Killed"' : ""}`,
  Details: { exit_code: `${code}`, signal: "0", oom_killed: `${oom}` },
});
const OOM = terminated(137, true);
const SIGKILL = terminated(137, false);
type Event = string | typeof OOM;

function allocation(JobID: string, task: string, events: readonly Event[], ageMs = 0) {
  const running = events.at(-1) === "Started";
  const Time = (Date.now() - ageMs) * 1e6;
  const Events = events.map((event) => ({ ...(typeof event === "string" ? { Type: event } : event), Time }));
  return {
    ...ALLOCATION,
    JobID,
    Name: `${JobID}[0]`,
    ClientStatus: running ? "running" : "failed",
    TaskStates: { [task]: { State: running ? "running" : "dead", Failed: !running, Restarts: 1, Events } },
  };
}
const FAILED = ["Started", OOM, "Not Restarting"];
const RESTARTED = ["Started", OOM, "Restarting", "Started"];

test.each<[string, Event[], object[]]>([
  ["a kill", FAILED, [{ confirmed: true, restarted: false }]],
  ["a kill and a restart", RESTARTED, [{ confirmed: true, restarted: true }]],
  ["a killed child process", ["Started", terminated(1, true)], [{ confirmed: true }]],
  ["a SIGKILL that Docker does not attribute", ["Started", SIGKILL], [{ confirmed: false }]],
  ["a stop that outlasts the kill timeout", ["Started", "Killing", SIGKILL, "Killed"], []],
  ["a restart that outlasts the kill timeout", ["Started", "Restart Signaled", SIGKILL, "Started"], []],
  ["a SIGKILL after an earlier restart", ["Restart Signaled", "Started", SIGKILL], [{ confirmed: false }]],
  ["another failure", ["Started", terminated(1, false)], []],
])("findOomKills lists the out-of-memory kills, if any, in the task events for %s", (_title, events, kills) => {
  expect(findOomKills(allocation("gvfx-api", "api", events))).toMatchObject(kills);
});

test("findMemoryLimitField maps every task to the environment file's field that sets its memory limit", () => {
  const resources = Object.entries(everything.resources);
  const fields = JOB_KEYS.flatMap((key) => {
    const { id, group } = JOB_BUILDERS[key](everything, pinned);
    return group.tasks.flatMap((task) => {
      const source = resources.find(([, value]) => value === task.resources)?.[0];
      expect([id, task.name, findMemoryLimitField(id, task.name)]).toEqual([
        id,
        task.name,
        source && `resources.${source}.memoryMax`,
      ]);
      return source ?? [];
    });
  });
  expect(fields.sort()).toEqual(Object.keys(everything.resources).sort());
});

test.each([
  ["a failed task", FAILED, HOUR, true],
  ["a task that has just restarted", RESTARTED, 10_000, true],
  ["a task that restarted an hour ago", RESTARTED, HOUR, false],
])("the guardian blames the memory limit only for a current OOM kill: %s", (_title, events, ageMs, blamed) => {
  const reason = describeAllocationFailure(allocation("gvfx-worker", "worker", events, ageMs));
  expect(reason.includes("resources.worker.memoryMax")).toBe(blamed);
});

describe("the CLI", () => {
  const api = allocation("gvfx-api", "api", FAILED, 30 * HOUR);
  const gateway = allocation("gvfx-gateway", "haproxy", FAILED);
  const answers: Readonly<Record<string, unknown>> = {
    "/v1/allocations": [
      api,
      gateway,
      allocation("gvfx-rl-service", "rl-service", RESTARTED, HOUR),
      allocation("gvfx-backup/periodic-1", "restic", ["Started", SIGKILL], 2 * HOUR),
    ],
    "/v1/nodes": [NODE],
    "/v1/node/n-1": { Status: "ready", StatusUpdatedAt: 0, Events: [] },
    "/v1/deployments": [],
    "/v1/job/gvfx-gateway": { Type: "system", Stop: false },
    "/v1/job/gvfx-gateway/allocations": [gateway],
    "/v1/job/gvfx-api/deployments": [
      {
        ID: "d1",
        JobVersion: 1,
        Status: "failed",
        StatusDescription: "Failed due to progress deadline",
        CreateIndex: 1,
      },
    ],
    "/v1/deployment/allocations/d1": [api],
    "/v1/job/gvfx-api/versions": { Versions: [] },
  };
  let server: Double;
  beforeAll(async () => {
    server = await double(({ path }) => ({ status: answers[path] ? 200 : 404, body: answers[path] }));
  });
  afterAll(() => server.close());
  const endpoint = () => ({ addresses: [server.url], token: "reader", namespace: "gvfx" });

  test.each([
    ["out of memory in a deployment", ["gvfx-api"], 1],
    ["out of memory earlier", ["gvfx-rl-service", "gvfx-backup"], 0],
  ])("`gvfx why` explains an out-of-memory kill in the scenario: %s", async (scene, jobs, expected) => {
    const written: string[] = [];
    const command = explainFailedDeploymentCommand(
      () => ({ ...environment, nomad: { ...environment.nomad, address: server.url } }),
      {
        variables: { NOMAD_TOKEN: "reader", NOMAD_CACERT: "ca.pem" },
        readFile: () => "ca",
        write: (text) => written.push(text),
      },
    );
    await parsed(command, jobs, (text) => void written.push(text));
    const status = process.exitCode ?? 0;
    process.exitCode = undefined;
    expect(status).toBe(expected);
    const times = [/\d{4}-\d\d-\d\d [\d:]{8}/g, "‹time›"] as const;
    expectTranscript("why", jobs, { written: written.join("\n"), status }, [times], scene);
  });

  test("names the memory limit setting when it reports a system job's allocation that died of an OOM kill", async () => {
    expect(await findDeadAllocations(new NomadApi(endpoint()), "gvfx-gateway")).toMatchObject([
      { reason: expect.stringContaining("resources.gateway.memoryMax") },
    ]);
  });

  test("shows an OOM kill in the status as a failed task's last event, and also lists the OOM kills of a restarted task", async () => {
    const [failed, , restarted] = await new NomadClient(endpoint()).allocations();
    expect(failed.tasks[0].lastEvent).toContain("resources.api.memoryMax");
    expect(restarted).toMatchObject({
      tasks: [{ lastEvent: "Started" }],
      oomKills: [{ field: "resources.rlService.memoryMax", restarted: true }],
    });
  });

  test("lists in the event history only the OOM kills within the requested period", async () => {
    const events = listEvents(await readNomadHistory(new NomadApi(endpoint())), Date.now() - 6 * HOUR, Date.now());
    expect(events.filter(({ what }) => what === "killed")).toMatchObject([
      { who: "gvfx-backup/periodic-1" },
      { who: "gvfx-rl-service", then: expect.stringContaining("resources.rlService.memoryMax") },
      { who: "gvfx-gateway" },
    ]);
  });
});
