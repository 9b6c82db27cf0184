/** The runbooks, read as the lab tests read them: a changed step or order fails here, without a lab. */
import { readdirSync, readFileSync } from "node:fs";
import { basename } from "node:path";
import { loadEnvironment } from "../../../environments/load";
import { GUIDE_PARTS, RUNBOOK_PARTS } from "../../e2e/support/runbook-parts";
import {
  commandsIn,
  flattenListItems,
  GVFX,
  pick,
  readSection,
  readSteps,
  stepsIn,
} from "../../e2e/support/runbook-text";

const lab = loadEnvironment("lab");
const section = (page: string, title: string): string => readSection(lab, `docs/runbooks/${page}.md`, title);
const commandsByStep = (page: string): string[][] =>
  stepsIn(section(page, "Action")).map((step) => commandsIn(step).map((command) => command.replace(`${GVFX} `, "")));
const stepsWith = (page: string, marker: string): number[] =>
  stepsIn(section(page, "Action")).flatMap((step, index) => (step.includes(marker) ? [index + 1] : []));

test.each([...Object.entries(RUNBOOK_PARTS), ...Object.entries(GUIDE_PARTS)])(
  "the page %s has every step and command that the lab tests execute",
  (_, read) => {
    const parts = Object.entries(read(lab));
    expect(parts.filter(([, part]) => !part || part.length === 0)).toEqual([]);
  },
);

test("selecting runbook steps by keyword throws if a keyword matches no step or two steps, or if the steps are out of order", () => {
  expect(pick(["a b", "b c"], { first: "a", second: "c" })).toEqual({ first: "a b", second: "b c" });
  expect(() => pick(["a b", "b c"], { step: "d" })).toThrow("0 items");
  expect(() => pick(["a b", "b c"], { step: "b" })).toThrow("2 items");
  expect(() => pick(["a b", "b c"], { first: "c", second: "a" })).toThrow("has moved");
});

test("every runbook is read by a lab test, or by a test with real programs", () => {
  const tests = readdirSync("__tests__", { recursive: true, encoding: "utf8" })
    .filter((file) => /^e2e\/.+\.ts$|\.programs\.test\.ts$/.test(file))
    .map((file) => readFileSync(`__tests__/${file}`, "utf8"))
    .join();
  const isRead = (name: string) =>
    new RegExp(name in RUNBOOK_PARTS ? `(read|open|readRunbook)\\("${name}"` : `RUNBOOK = .*/${name}\\.md`).test(tests);
  expect(readdirSync("docs/runbooks").filter((file) => !isRead(basename(file, ".md")))).toEqual([]);
});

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

test("the commands of a list item are read in order, from its text and from its indented shell blocks", () => {
  const item =
    "1. Run `nomad a`:\n\n   ```sh\n   nomad b\n   nomad c\n   ```\n\n   ```text\n   nomad x\n   ```\n\n   Then `nomad d`.";
  expect(stepsIn(flattenListItems(`${item}\n\n2. Run \`nomad e\`.`)).map(commandsIn)).toEqual([
    ["nomad a", "nomad b", "nomad c", "nomad d"],
    ["nomad e"],
  ]);
});

test("each case of the total-loss runbook names the steps that its lab test executes", () => {
  const cases = [...section("total-loss", "Check").matchAll(/^\| ([ABC]) \|.*\| (.+) \|$/gm)];
  expect(cases.map(([, name, steps]) => `${name}: ${steps}`)).toEqual([
    "A: 1, 2, 6 to 9",
    "B: 1, 3, 4, 9",
    "C: 1, 3, 5 to 9",
  ]);
});

test("after the loss of all Nomad servers, the total-loss runbook halts trading before it restores Nomad's snapshot", () => {
  const [fence, , install, snapshot] = readSteps(lab, "docs/runbooks/total-loss.md");
  const commands = [fence, install, snapshot].flatMap(({ actions }) => actions.flatMap(commandsIn));
  expect(commands.filter((line) => !line.startsWith("eval ")).map((line) => line.replace(`${GVFX} `, ""))).toEqual([
    'consul kv put "$NOMAD_NAMESPACE/worker-owner" nobody',
    "trading halt",
    "diff foundation",
    expect.stringMatching(/^terraform -chdir=cdktf\.out\.lab\/stacks\/foundation apply /),
    "data restore --beside",
    "nomad operator snapshot restore FILE",
    "systemctl restart nomad",
    "nomad node status",
    "deploy foundation",
  ]);
  expect(snapshot.actions.slice(-4)).toEqual(
    ["Purge both old nodes", "deploy foundation", "(resume-trading.md)", "Return the lease"].map((text) =>
      expect.stringContaining(text),
    ),
  );
  const { purgeNode, giveLease, verify } = RUNBOOK_PARTS["nomad-servers-lost"](lab);
  expect(purgeNode).toBe("nomad operator api -X POST /v1/node/NODE_ID/purge </dev/null");
  expect(commandsIn(giveLease)).toEqual([`${GVFX} lease give nomad --legacy-worker-stopped`]);
  expect(verify).toHaveLength(3);
});

test("the restore guide's Credentials section exports the operator's NOMAD_TOKEN and CONSUL_HTTP_TOKEN", () => {
  expect(readSection(lab, "docs/guides/restore.md", "Credentials")).toMatch(
    /```sh\neval .+\nexport NOMAD_TOKEN=.+ operator-token\)"\nexport CONSUL_HTTP_TOKEN=.+\n```/,
  );
});
