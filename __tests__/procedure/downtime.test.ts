/**
 * Only a step that stops the worker or the data plane declares a downtime. Claim and restarter are recording doubles.
 */
import { JOBS } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import { createPlannedDowntimeAnnouncer } from "../../scripts/deploy/claim";
import { rotateSecrets } from "../../scripts/keys/secrets/rotate";
import type { HeldClaim } from "../../scripts/procedure/claims";
import { connect } from "../../scripts/systems/connect";
import { handOverWorker } from "../../scripts/worker/handover";
import { createWorkerLeaseClients, buildLeaseCommandHints } from "../../scripts/worker/lease-access";
import { environment } from "../jobs/support/example-environment";
import { JobsDouble } from "../keys/secrets/support/jobs-double";
import { KeyValueDouble } from "../keys/secrets/support/vault-double";
import { Operator } from "../worker/support/operator";

let events: string[];
beforeEach(() => (events = []));
const record = async (event: string): Promise<void> => void events.push(event);
const held: HeldClaim = {
  lost: new AbortController().signal,
  beginDowntime: (step, atMost) => record(`${step}: ${atMost.seconds} s`),
  endDowntime: () => record("end"),
  release: () => record("release"),
  abandon: () => record("abandon"),
  suspend: () => record("rest"),
};

test("a deploy declares downtime from when the first singleton job (worker, Postgres) starts restarting until the last one has finished", () => {
  const track = createPlannedDowntimeAnnouncer(held);
  for (const [line, expected] of [
    ["gvfx-api: Modifying... [id=gvfx-api]", []],
    ["gvfx-convex: Creation complete after 9s [id=gvfx-convex]", []],
    ["gvfx-worker: Modifying... [id=gvfx-worker]", ["deploy gvfx-worker: 180 s"]],
    ["gvfx-postgres: Destroying... [id=gvfx-postgres]", ["deploy gvfx-postgres: 180 s"]],
    ["gvfx-worker: Still modifying... [id=gvfx-worker, 10s elapsed]", []],
    ["gvfx-worker: Modifications complete after 12s [id=gvfx-worker]", []],
    ["gvfx-postgres: Creation complete after 20s [id=gvfx-postgres]", ["end"]],
  ] as const) {
    track(`nomad_job.${line}`);
    expect(events.splice(0)).toEqual(expected);
  }
});

test("a secret rotation declares downtime for the worker's restart, but not for the API's restart or the backup run", async () => {
  const restarter = new JobsDouble({ [JOBS.api]: 1, [JOBS.worker]: 1 });
  const stop = restarter.stop.bind(restarter);
  restarter.stop = (id) => record(id).then(() => stop(id));
  restarter.runNow = record;
  await rotateSecrets(["BINGX_API_KEY", "BACKUP_KEY"], {
    env: environment,
    store: new KeyValueDouble().fill("ab".repeat(32)).store,
    restarter,
    given: async () => "cd".repeat(32),
    say: () => undefined,
    claim: async () => held,
  });
  expect(events).toEqual([
    "end",
    "end",
    "gvfx-api-1",
    "restart gvfx-worker: 180 s",
    "gvfx-worker-2",
    "end",
    "gvfx-backup",
    "release",
  ]);
});

test.each([
  [[], ["hand the worker over to nomad: 60 s", "release"]],
  [["process 12"], ["release"]],
])(
  "a worker handover declares downtime only if it changes the owner key (legacy workers without a lease: %j)",
  async (unleased, expected) => {
    const operator = await new Operator().start();
    await handOverWorker(
      createWorkerLeaseClients(connect(operator.env, operator.variables, () => "ca")).sources,
      "nomad",
      {
        commands: buildLeaseCommandHints(operator.env),
        legacyWorkerStopped: true,
        timeout: Duration.ms(1),
        claim: async () => held,
        seeUnleased: async () => unleased,
      },
    ).finally(() => operator.stop());
    expect(events).toEqual(expected);
  },
);
