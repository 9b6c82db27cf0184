/** Mistyped command lines, through the installed npm and the real CLI. */
import { Checkout } from "./support/checkout";

const checkout = new Checkout();
checkout.variables.GVFX_ENV = "none";
afterAll(checkout.remove);

test.each([
  ["run gvfx data move --dry-run", "data move --dry-run"],
  ["run gvfx data move --dryrun", "data move --dryrun"],
  ["run --dry-run gvfx -- data move", "data move --dry-run"],
  ["run --logs-max=0 gvfx data move --dry-run", "data move --dry-run"],
  ["run gvfx data restore --plan --time '1 May' -- --in-place", "data restore --plan --time '1 May' --in-place"],
  ["run gvfx data import a.zip --to legacy", "data import a.zip --to legacy"],
  ["run gvfx images push --only backend", "images push --only backend"],
  ["run gvfx trading status --json", "trading status --json"],
  ["run lab --owner legacy", "lab up --owner legacy"],
  ["exec gvfx data move --resume", "data move --resume"],
  ["run contracts a.json --check", "a.json --check"],
  ["run gvfx halt", "trading halt"],
  ["run gvfx trading stop", "trading halt"],
  ["run gvfx rollback", "release roll-back"],
  ["run gvfx -- release --source app rollback", "release roll-back"],
  ["run gvfx release roll back", "release roll-back"],
])(
  "the mistyped command line npm %s exits 1, and the error suggests the corrected arguments: %s",
  async (line, meant) => {
    const { status, stderr } = await checkout.run(`npm ${line}`);
    expect([status, /^Fix: .*? -- (.*)/m.exec(stderr)?.[1] ?? stderr]).toEqual([1, meant]);
  },
);

test.each([
  "npm run -s gvfx -- data move --dry-run",
  "npm run gvfx status --silent",
  "npm_config_yes=true npm run gvfx deploy",
  "npm exec --yes -- gvfx deploy app --alone",
])("the valid command line %s is not rejected as mistyped, and starts the gvfx command", async (line) =>
  expect((await checkout.run(line)).stderr).toContain('"none" is not an environment'),
);
