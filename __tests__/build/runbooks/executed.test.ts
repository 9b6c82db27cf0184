/** The hand-written runbooks, read as the end-to-end tests read them: a changed order fails here, without a lab. */
import { commandsIn, GVFX, Operator, stepsIn } from "../../e2e/support/runbook";

const operator = new Operator("lab");
const section = (page: string, title: string): string => operator.section(`docs/runbooks/${page}.md`, title);
const commandsByStep = (page: string): string[][] =>
  stepsIn(section(page, "Action")).map((step) => commandsIn(step).map((command) => command.replace(`${GVFX} `, "")));
const stepsWith = (page: string, marker: string): number[] =>
  stepsIn(section(page, "Action")).flatMap((step, index) => (step.includes(marker) ? [index + 1] : []));

test("the data-node-lost runbook restores the data before any deploy, and resumes trading before it deploys the app stack", () => {
  expect(commandsByStep("data-node-lost")).toEqual([
    [],
    [],
    ["data restore --in-place --confirm lab"],
    ["deploy data-plane --alone"],
    [],
    ["deploy app --alone"],
    ["deploy foundation"],
    [],
    ["data backups", "data export --from nomad --out FILE"],
  ]);
  const markers = ["`dataPlane.node", "--in-place", "deploy data-plane", "(resume-trading.md)", "`CONVEX_URL`"];
  expect(markers.map((marker) => stepsWith("data-node-lost", marker))).toEqual([[2], [3], [4], [5], [8]]);
  expect(commandsIn(section("data-node-lost", "Verification"))).toEqual([
    `${GVFX} lease status`,
    `${GVFX} trading status`,
  ]);
});

test("the resume-trading runbook reconciles with the exchange before it runs trading resume", () => {
  expect(commandsByStep("resume-trading")).toEqual([["data restore --start"], [], [], ["trading resume"]]);
  expect(stepsWith("resume-trading", "(reconcile.md)")).toEqual([3]);
});

test("the stop-trading runbook halts trading first, and closes the open positions second", () => {
  expect(commandsByStep("stop-trading")).toEqual([['trading halt --reason "bad fills"'], [], []]);
  expect(stepsWith("stop-trading", "Close the open positions")).toEqual([2]);
});

test("the nomad-servers-lost runbook halts trading before it restores Nomad's snapshot", () => {
  expect(commandsByStep("nomad-servers-lost")).toEqual([
    ["consul kv put gvfx/worker-owner nobody", "trading halt"],
    [],
    ["diff foundation"],
    [expect.stringMatching(/^terraform -chdir=cdktf\.out\.lab\/stacks\/foundation apply /)],
    ["data restore --beside"],
    ["nomad operator snapshot restore FILE"],
    ["systemctl restart nomad"],
    ["nomad operator api -X POST /v1/node/NODE_ID/purge </dev/null"],
    ["deploy foundation"],
    [],
    ["lease give nomad --legacy-worker-stopped"],
  ]);
  expect(commandsIn(section("nomad-servers-lost", "Verification"))).toHaveLength(3);
});

test("the restore guide's Credentials section exports the operator's NOMAD_TOKEN and CONSUL_HTTP_TOKEN", () => {
  expect(operator.section("docs/guides/restore.md", "Credentials")).toMatch(
    /```sh\neval .+\nexport NOMAD_TOKEN=.+ operator-token\)"\nexport CONSUL_HTTP_TOKEN=.+\n```/,
  );
});
