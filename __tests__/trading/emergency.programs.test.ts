/** The real CLI and npm in a broken checkout. Consul, the gateways and the app are doubles. */
import { production } from "../../environments/example";
import { parseEnvironment } from "../../environments/parse";
import { Checkout } from "../command/support/checkout";
import { withRealMachines } from "../environments/support/real-machines";
import { API_TOKEN, PlatformDouble } from "./support/platform-double";

const FILE = "gvfx.live.ts";
const example = withRealMachines(production);
const input = {
  ...example,
  name: "live",
  backend: { kind: "local", folder: ".gvfx/state/live" },
  gateway: { allowedOrigins: ["https://a.test"] },
};
const { nodes, ports } = parseEnvironment("live", input);
const conflict = (text: string) => `<<<<<<< HEAD\n${text}\n=======\n>>>>>>> other\n`;
const checkout = new Checkout();
let platform: PlatformDouble;

beforeAll(async () => {
  checkout.write(FILE, `export default ${JSON.stringify(input, null, 2)};`);
  await checkout.run("git init -q && git add . && git -c user.name=a -c user.email=a@a.test commit -qm a");
});
beforeEach(async () => {
  platform = await PlatformDouble.start();
  const routes = [
    ["consul.test:8500", "consul-1"],
    ...nodes.map((node) => [`${node.tailnetAddress}:${ports.api}`, node.name]),
  ];
  const ROUTES = JSON.stringify(Object.fromEntries(routes.map(([from, to]) => [from, new URL(platform.url(to)).port])));
  Object.assign(checkout.variables, {
    GVFX_ENV: "live",
    API_TOKEN,
    CONSUL_HTTP_TOKEN: "t",
    CONSUL_HTTP_ADDR: routes[0][0],
    ROUTES,
  });
});
afterEach(() => Promise.all([platform.close(), checkout.run("git checkout -q .")]));
afterAll(checkout.remove);

async function expectHalt(line = "node scripts/gvfx.mjs trading halt bad fills", reason = "bad fills") {
  const result = await checkout.run(line);
  expect(result.status && result).toBe(0);
  expect([platform.record(), platform.app.killSwitch]).toMatchObject([{ state: "halted", reason }, { enabled: true }]);
  return result;
}

test.each([
  ["-- trading halt --reason bad fills", "bad fills"],
  ['-- trading halt "bad fills"', "bad fills"],
  ["-- trading --reason bad halt", "bad"],
  ["-- trading halt --wait soon --reason", "no reason given"],
  ["-- trading halt -5% -Very bad --help", "-5% -Very bad --help"],
  ["trading halt --reason bad fills --wait 5s", "bad fills"],
  ["trading halt --reason='bad fills'", "bad fills"],
  ["trading --reason late halt", "late"],
  ["trading halt -m bad", "--message bad"],
])(
  "`npm run gvfx %s` halts trading and records the expected reason",
  async (line, reason) => void (await expectHalt(`npm run gvfx ${line}`, reason)),
);

test("a merge conflict in images.lock.json does not stop a trading halt, status or doctor, but makes render fail", async () => {
  checkout.edit("images.lock.json", conflict);
  expect((await expectHalt()).stderr).not.toContain("Falling back");
  expect((await checkout.gvfx("status 2>&1")).stdout).toContain("TRADING IS HALTED");
  expect((await checkout.gvfx("doctor --json")).stdout).toContain('"images.lock"');
  expect((await checkout.gvfx("render")).stderr).toContain("images.lock.json is not valid JSON");
});

test.each([
  ["allowedOrigins", "alowedOrigins"],
  ["https://a.test", "a.test/"],
])("a halt warns about %s mistyped as %s in the environment file, and still succeeds", async (right, wrong) => {
  checkout.edit(FILE, (text) => text.replace(right, wrong));
  expect((await expectHalt()).stderr).toMatch(/^Warning: environment "live" has errors in gateway/);
});

test.each([
  ["throws", 'throw new Error("unfinished");'],
  ["hangs", "for (;;);"],
  ["has a syntax error", conflict("")],
])("a main.ts that %s stops neither a halt nor status", async (_, text) => {
  checkout.write("main.ts", text);
  expect((await expectHalt()).stderr).not.toContain("Falling back");
  expect((await checkout.gvfx("status 2>&1")).stdout).toContain("TRADING IS HALTED");
});

test("a halt's reason is shown as it was typed, and only the suggested command is expanded", async () => {
  const reason = "ran: gvfx release (gvfx status is red)";
  const { stdout } = await expectHalt(`node scripts/gvfx.mjs trading halt '${reason}'`, reason);
  expect(stdout).toContain(`UTC: ${reason}\n`);
  expect(stdout).toContain("To resume: GVFX_ENV=live npm run gvfx -- trading resume");
});

test("without a saved copy of the CLI, a halt in a broken checkout falls back to the last commit", async () => {
  for (const file of [FILE, "scripts/trading/command.ts"]) checkout.edit(file, conflict);
  expect((await expectHalt()).stderr).toMatch(/Falling back to the last commit.*"live"/);
});

describe("a saved copy of the trading CLI", () => {
  let isSaved = false;
  beforeEach(async () => {
    if (!isSaved) expect(await checkout.gvfx("trading status")).toMatchObject({ status: 0, stderr: "" });
    isSaved = true;
  });

  test.each<[string, string, ((text: string) => string) | undefined]>([
    [FILE, "has a conflict", conflict],
    [FILE, "has a wrong node address", (text) => text.replace(nodes[0].tailnetAddress, "100.80")],
    [FILE, "is deleted", undefined],
    ["environments/staging.ts", "throws", (text) => `${text}unfinished;`],
    [FILE, "prints a line and throws", (text) => `console.log("here"); unfinished; ${text}`],
    ["scripts/gvfx.ts", "only prints a line", () => 'console.log("here");'],
    ["scripts/gvfx.ts", "is empty", () => ""],
    ["scripts/bundle.cjs", "has a conflict", conflict],
    [
      "scripts/trading/halt-store.ts",
      "calls a missing function",
      (text) => text.replace("await queryAnyServer(", "await ask2("),
    ],
    ["constructs/cluster/adopt/survey.sh", "is deleted", undefined],
    ["package.json", "has a conflict", conflict],
    ["node_modules", "is deleted", undefined],
  ])("lets `trading halt` and `trading status` work when the checkout is broken: %s %s", async (file, _, change) => {
    if (change) checkout.edit(file, change);
    else checkout.delete(file);
    expect((await expectHalt()).stderr).toContain('Falling back to environment "live" as it was last deployed');
    expect(JSON.parse((await checkout.gvfx("trading status --json")).stdout)).toMatchObject({
      environment: "live",
      verdict: "halted",
    });
  });

  test.each(["scripts/gvfx.mjs", ".gvfx/live/trading.cjs"])("%s shows the app's reason as text", async (program) => {
    const reason = "a\u001b[8m\r\nTrading is not halted.\u009b2J\u202e see: gvfx doctor";
    platform.app.killSwitch = { enabled: true, reason };
    expect((await checkout.run(`node ${program} trading status`)).stdout).toContain(
      "on (a\\u001b[8m\\r\\nTrading is not halted.\\u009b2J\\u202e see: gvfx doctor)",
    );
    const { stdout } = await checkout.run(`node ${program} trading status --json`);
    expect(stdout).toMatch(/^[ -~\n]+$/);
    expect(JSON.parse(stdout).killSwitches[0].reason).toBe(reason);
  });

  test("can be run directly with node to halt trading when the scripts folder is deleted", async () => {
    checkout.delete("scripts");
    await expectHalt("cd environments && node ../.gvfx/live/trading.cjs trading halt -5% fills", "-5% fills");
  });

  test.each([
    ["other", "", 2],
    ["./other/gvfx.live.ts", "", 2],
    ["live", "--env staging", 1],
  ])(
    "is not used to halt trading if another environment is selected: GVFX_ENV=%s %s",
    async (selector, flags, status) => {
      checkout.variables.GVFX_ENV = selector;
      expect(await checkout.gvfx(`trading halt ${flags}`)).toMatchObject({
        status,
        stderr: expect.stringMatching(/NOT (BE )?HALTED/),
      });
      expect([platform.record(), platform.app.requests]).toEqual([undefined, 0]);
    },
  );

  test("is found from another working directory, and when its folder has a duplicate", async () => {
    await checkout.run("cp -R .gvfx/live '.gvfx/live 2'");
    await expectHalt("cd scripts && node gvfx.mjs trading halt bad fills");
  });

  test("is used when GVFX_ENV is the path of an unparsable file only if that file still names the environment for which the copy was saved", async () => {
    checkout.delete(FILE);
    checkout.variables.GVFX_ENV = "current.json";
    checkout.write("current.json", JSON.stringify(input));
    expect(await checkout.gvfx("trading status")).toMatchObject({ status: 0, stderr: "" });
    checkout.write("current.json", '{ "name": "other",');
    expect([(await checkout.gvfx("trading halt")).status, platform.record()]).toEqual([2, undefined]);
    checkout.write("current.json", '{ "name": "live",');
    await expectHalt();
  });
});
