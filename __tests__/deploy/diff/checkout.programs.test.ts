/** An operator's edits, through the real synth and `gvfx review diff`. */
import { production } from "../../../environments/example";
import { Checkout } from "../../command/support/checkout";
import { pinned } from "../../jobs/support/example-environment";

const checkout = new Checkout();
checkout.variables.GVFX_ENV = "edited";
afterAll(checkout.remove);

function synthesize(changes: object, letter: string, postgres: string) {
  const image = (digit: number, source: string) => ({ digest: `sha256:${letter.repeat(63)}${digit}`, source });
  const backend = { kind: "local", folder: ".gvfx/state/edited" };
  checkout.write(
    "gvfx.edited.ts",
    `export default ${JSON.stringify({ ...production, name: "edited", backend, ...changes })}`,
  );
  checkout.write(
    "images.lock.json",
    JSON.stringify({ ...pinned, backend: image(1, letter.repeat(40)), postgres: image(2, postgres) }),
  );
  return checkout.run("node scripts/synth.cjs");
}

let diff: string;
beforeAll(async () => {
  expect(await synthesize({}, "a", "17-bookworm")).toMatchObject({ status: 0 });
  await checkout.run(`node -e 'fs.renameSync("cdktf.out.edited", "before")'`);
  const changes = {
    dataPlane: { ...production.dataPlane, node: "server-2" },
    resources: { api: { memory: "1536MiB" } },
    gateway: { allowedOrigins: ["https://a-long-name-of-a-dashboard.somebodys-tailnet.ts.net"] },
    markets: { ...production.markets, crypto: [...production.markets.crypto, "LINK-USDT"] },
    cutover: { ...production.cutover, guardianMode: "act" },
  };
  expect(await synthesize(changes, "b", "18-bookworm")).toMatchObject({ status: 0 });
  const { stdout, stderr } = await checkout.gvfx("review diff before");
  diff = stdout + stderr;
});

test.each([
  "it must run where ${node.unique.name} != server-2, instead of ${node.unique.name} != server-1",
  "memory limit 2048 to 1536 MB",
  "sha256:aaaaaaaaaaaa… (17-bookworm) to sha256:bbbbbbbbbbbb… (18-bookworm)",
  /!! .*gvfx-postgres.*Postgres 18 cannot open the data of Postgres 17/,
  "(commit aaaaaaaaaaaa) to sha256:bbbbbbbbbbbb… (commit bbbbbbbbbbbb)",
  /haproxy.cfg: \+ .*https:\/\/a-long-name-of-a-dashboard.somebodys-tailnet.ts.net$/m,
  "settings.json: mode advise to act",
  /trading pairs are built into.*Fix: .* release$/m,
  /new image without its Convex functions.*Fix: .* release$/m,
])("after edits to a real checkout, the output of gvfx review diff contains %s", (text) => expect(diff).toMatch(text));

test("synthesis fails if jobs lose the constraint that keeps them off the witness node, and the error does not suggest skipValidation", async () => {
  checkout.edit("constructs/nomad/render.ts", (text) => text.replace("group.constraints.map", "[].map"));
  const { status, stderr } = await checkout.run("node scripts/synth.cjs");
  expect([status, stderr]).toEqual([1, expect.stringContaining("witness")]);
  expect(stderr).not.toContain("skipValidation");
});
