import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { parseEnvironment } from "../../../environments/parse";
import { production } from "../../../environments/example";
import { withRealMachines } from "../../environments/support/real-machines";
import { pinned } from "../../jobs/support/example-environment";
import { checkPrerequisites, type ProgramResult } from "../../../scripts/deploy/preview/prerequisites";

const home = process.cwd();
let checkout: string;
beforeEach(() => {
  process.chdir((checkout = mkdtempSync(join(tmpdir(), "gvfx-machine-"))));
  writeFileSync("images.json", JSON.stringify(pinned));
});
afterEach(() => {
  process.chdir(home);
  rmSync(checkout, { recursive: true });
});

const own = withRealMachines({ ...production, images: { ...production.images, lockFile: "images.json" } });
const environment = parseEnvironment("production", own);
const ALL = {
  VULTR_API_KEY: "k",
  TAILSCALE_API_KEY: "k",
  CONSUL_HTTP_TOKEN: "k",
  VAULT_TOKEN: "k",
  CONSUL_CACERT: "/ca.pem",
  VAULT_CACERT: "/ca.pem",
  SSH_AUTH_SOCK: "/agent",
};

function programs(answers: Readonly<Record<string, string>>) {
  return (program: string): Promise<ProgramResult> =>
    Promise.resolve(
      Object.hasOwn(answers, program)
        ? { stdout: answers[program], failure: undefined }
        : { stdout: "", failure: "not installed" },
    );
}
const terraform = (version: string) => `{\n  "terraform_version": "${version}",\n  "platform": "linux_amd64"\n}`;
const COMPLETE = { terraform: terraform("1.11.4"), docker: "28.0.1\n", "ssh-add": "256 SHA256:abc deploy (ED25519)\n" };

const missing = async (
  variables: Record<string, string>,
  answers: Readonly<Record<string, string>> = COMPLETE,
  env = environment,
) =>
  (await checkPrerequisites(env, variables, programs(answers))).checks
    .filter((check) => !check.present)
    .map((check) => check.name);

test("on a machine with all tools and credentials, no prerequisite is missing and the next command is deploy", async () => {
  const report = await checkPrerequisites(environment, ALL, programs(COMPLETE));
  expect(report.checks.filter((check) => !check.present).map((check) => check.name)).toEqual([]);
  expect(report.checks.find((check) => check.name === "Docker daemon")?.detail).toBe("28.0.1");
  expect(report.next.command).toBe("npm run gvfx -- deploy");
});

test("if the app's images are not pinned yet, the preview suggests building and pushing them as the next command", async () => {
  rmSync("images.json");
  const { next } = await checkPrerequisites(environment, ALL, programs(COMPLETE));
  expect(next.command).toMatch(/images build --source .* images push --source/);
});

test("for the unedited example environment, the preview lists the placeholder values to fill in, and suggests gvfx init", async () => {
  const report = await checkPrerequisites(parseEnvironment("production", production), ALL, programs(COMPLETE));
  expect(report.next.command).toBe("npm run gvfx -- init");
  expect(report.toFillIn.map(({ path }) => path)).toEqual(
    expect.arrayContaining([
      "versions.nomad.sha256",
      "nodes[0].tailnetName",
      "consul.address",
      "images.registry.host",
      "legacy.host.ssh.hostKey",
    ]),
  );
});

test("on a machine without tools or credentials, the preview lists each missing prerequisite and suggests gvfx doctor", async () => {
  const report = await checkPrerequisites(environment, {}, programs({}));
  expect(report.checks.filter((check) => !check.present).map((check) => check.name)).toEqual([
    "Terraform",
    "Docker daemon",
    "SSH agent",
    "VULTR_API_KEY",
    "TAILSCALE_OAUTH_CLIENT_ID and TAILSCALE_OAUTH_CLIENT_SECRET, or TAILSCALE_API_KEY",
    "CONSUL_HTTP_TOKEN",
    "VAULT_TOKEN",
    "CONSUL_CACERT",
    "VAULT_CACERT",
  ]);
  expect(report.checks[0].detail).toContain("1.11 ");
  expect(report.next.command).toBe("npm run gvfx -- doctor");
});

test.each([
  ["1.11.0", true],
  ["1.12.3", true],
  ["2.0.0", true],
  ["1.10.9", false],
  ["0.99.0", false],
  ["1.9.8", false],
])("Terraform %s meets the minimum version: %s", async (version, enough) => {
  expect(!(await missing(ALL, { ...COMPLETE, terraform: terraform(version) })).includes("Terraform")).toBe(enough);
});

test("a Tailscale OAuth client needs both its id and its secret", async () => {
  const others = { ...ALL, TAILSCALE_API_KEY: "" };
  expect(await missing({ ...others, TAILSCALE_OAUTH_CLIENT_ID: "id" })).toContain(
    "TAILSCALE_OAUTH_CLIENT_ID and TAILSCALE_OAUTH_CLIENT_SECRET, or TAILSCALE_API_KEY",
  );
  expect(
    await missing({ ...others, TAILSCALE_OAUTH_CLIENT_ID: "id", TAILSCALE_OAUTH_CLIENT_SECRET: "secret" }),
  ).toEqual([]);
});

test("a missing CA file does not block the next step, because the system may trust the CA", async () => {
  const { CONSUL_CACERT: _consul, VAULT_CACERT: _vault, ...known } = ALL;
  const report = await checkPrerequisites(environment, known, programs(COMPLETE));
  expect(report.checks.filter((check) => !check.present).map((check) => check.name)).toEqual([
    "CONSUL_CACERT",
    "VAULT_CACERT",
  ]);
  expect(report.next.command).toBe("npm run gvfx -- deploy");
});

test("an SSH agent without a key counts as missing", async () => {
  const report = await checkPrerequisites(
    environment,
    ALL,
    programs({ terraform: COMPLETE.terraform, docker: COMPLETE.docker }),
  );
  expect(report.checks.find((check) => check.name === "SSH agent")).toMatchObject({
    present: false,
    detail: expect.stringContaining("ssh-add"),
  });
});

test("the prerequisite check requires only the credentials of services that the environment uses", async () => {
  const witness = {
    ...own.witness,
    tailnetAddress: "100.64.0.13",
    ssh: { ...own.witness.ssh, hostKey: own.nodes[0].ssh.hostKey },
  };
  const elsewhere = parseEnvironment("own", {
    ...own,
    witness,
    vultr: { enabled: false, reason: "exists" },
    tailnet: { enabled: false, reason: "another network" },
  });
  expect(await missing({ SSH_AUTH_SOCK: "/agent" }, COMPLETE, elsewhere)).toEqual([
    "CONSUL_HTTP_TOKEN",
    "VAULT_TOKEN",
    "CONSUL_CACERT",
    "VAULT_CACERT",
  ]);
  const hcp = parseEnvironment("hcp", {
    ...own,
    backend: {
      kind: "hcp",
      hostname: "app.terraform.io",
      organization: "example-org",
      project: "platform",
      workspacePrefix: "gvfx",
    },
  });
  expect(await missing(ALL, COMPLETE, hcp)).toEqual(["TF_TOKEN_app_terraform_io"]);
});

test("the prerequisite check never shows a credential's value", async () => {
  const report = await checkPrerequisites(
    environment,
    { ...ALL, VAULT_TOKEN: "hvs.not-to-be-seen" },
    programs(COMPLETE),
  );
  expect(JSON.stringify(report)).not.toContain("not-to-be-seen");
});

test("a slow Terraform is reported as installed, with its version not checked", async () => {
  const folder = mkdtempSync(join(tmpdir(), "slow-"));
  writeFileSync(join(folder, "terraform"), "#!/bin/sh\ntrap 'exit 0' TERM\nwhile :; do /bin/sleep 0.1; done\n", {
    mode: 0o755,
  });
  const { checks } = await checkPrerequisites(environment, { PATH: folder });
  rmSync(folder, { recursive: true });
  expect(checks[0]).toMatchObject({
    name: "Terraform",
    present: true,
    detail: expect.stringMatching(/not checked.*1\.5 s/),
  });
});

test.each([
  [[".gvfx/state/production/foundation.tfstate"], "deploy"],
  [[".gvfx/state/production/foundation.tfstate", ".gvfx/state/production/cutover.tfstate"], "status"],
  [[environment.nomad.caFile], "status"],
  [[environment.nomad.caFile, ".gvfx/production/first-deploy.unfinished"], "deploy"],
])("when the files %j exist, the preview suggests gvfx %s as the next command", async (files, command) => {
  for (const file of files) {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, "");
  }
  expect((await checkPrerequisites(environment, {}, programs({}))).next.command).toBe(`npm run gvfx -- ${command}`);
});

test("TERRAFORM_BINARY_NAME selects the program that is checked", async () => {
  const { terraform: _, ...others } = COMPLETE;
  const variables = { ...ALL, TERRAFORM_BINARY_NAME: "tofu" };
  expect(await missing(variables, { ...others, tofu: terraform("1.11.0") })).toEqual([]);
  expect(await missing(variables, COMPLETE)).toEqual(["tofu"]);
});

test("Terraform is not reported as missing if the CLI is too busy to read its version output before the timeout", async () => {
  writeFileSync("terraform", `#!/bin/sh\necho '"terraform_version": "1.11.4"'\n`, { mode: 0o755 });
  // From this phase of the event loop, the timeout fires before the output is read.
  await new Promise((resolve) => setImmediate(resolve));
  const report = checkPrerequisites(environment, { PATH: checkout });
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_600);
  expect((await report).checks[0]).toMatchObject({ name: "Terraform", present: true });
});
