/** When Nomad's CA certificate is in a file, planning the other stacks does not read foundation's state. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Environment } from "../../environments/schema";
import { desiredWorkspaces } from "../../scripts/deploy/hcp/desired-workspaces";
import { syncCaFile, writeCaFile } from "../../scripts/keys/rotation/files";
import { caCertificateCommand } from "../../scripts/keys/rotation/command";
import type { TerraformDeployOperations } from "../../scripts/systems/terraform/terraform";
import { readCaFile } from "../../environments/files";
import { parsed } from "../command/support/parsed";
import { problem } from "../command/support/problem";
import { expectTranscript } from "../command/support/transcript";
import { synthesizeWithManifest } from "../deploy/support/manifest";
import { environment } from "../jobs/support/example-environment";
import { synthesizeStacks } from "./support/synthesized";

const PEM = "-----BEGIN CERTIFICATE-----\nMIIBljCCATygAwIBAgIQLMJRWGNO+KNTQXop=\n-----END CERTIFICATE-----\n";
const folder = mkdtempSync(join(tmpdir(), "authority-"));
afterAll(() => rmSync(folder, { recursive: true }));
const withFile = (name: string, text?: string): Environment => {
  const caFile = join(folder, name);
  if (text !== undefined) writeFileSync(caFile, text);
  return { ...environment, nomad: { ...environment.nomad, caFile } };
};
const OTHERS = ["data-plane", "app", "cutover"] as const;

test("without a CA file, stacks read Nomad's CA from the foundation stack's state; with one, they embed it and read no remote state", () => {
  const before = synthesizeStacks(withFile("none.pem"));
  const after = synthesizeStacks(withFile("one.pem", PEM));
  for (const stack of OTHERS) {
    expect([stack, Object.keys(before[stack].data?.terraform_remote_state ?? {})]).toEqual([
      stack,
      [expect.any(String)],
    ]);
    expect([stack, after[stack].data?.terraform_remote_state]).toEqual([stack, undefined]);
    expect(JSON.stringify(after[stack].provider)).toContain(JSON.stringify(PEM).slice(1, -1));
  }
  // The file changes no plan of foundation: it only removes provisioners, which run when a resource is created.
  const foundation = structuredClone(before.foundation);
  for (const [name, step] of Object.entries(foundation.resource!.terraform_data))
    if (name.startsWith("ownership_before-policy")) Reflect.deleteProperty(step, "provisioner");
  expect(after.foundation).toEqual(foundation);
});

test("with a CA file, HCP Terraform shares foundation's state with no other workspace", () => {
  const backend = {
    kind: "hcp",
    hostname: "hcp.invalid",
    organization: "o",
    project: "p",
    workspacePrefix: "gvfx",
  } as const;
  const readers = (env: Environment) =>
    desiredWorkspaces({ ...env, backend }, backend, synthesizeWithManifest({ ...env, backend }))[0].readers;
  expect(readers(withFile("none.pem"))).toEqual(["gvfx-data-plane", "gvfx-app", "gvfx-cutover"]);
  expect(readers(withFile("one.pem", PEM))).toEqual([]);
});

test.each([
  [
    "a private key beside it",
    `${PEM}-----BEGIN EC PRIVATE KEY-----\nMIIB\n-----END EC PRIVATE KEY-----\n`,
    "private-key",
  ],
  ["something else", "certificate signed by unknown authority", "no-certificates"],
  ["nothing", "", "no-certificates"],
])("a CA file with invalid content is refused: %s", (_what, text, id) => {
  expect(() => readCaFile(withFile("bad.pem", text))).toThrow(problem(id, { file: join(folder, "bad.pem") }));
});

test("a CA file with two certificates, as during a CA rotation, is read with both", () => {
  expect(readCaFile(withFile("two.pem", PEM + PEM))).toBe(PEM + PEM);
});

test("`gvfx ca` writes the CA file from the foundation stack's output; syncing updates an existing file but never creates one", async () => {
  const deployer = { outputs: async () => ({ "nomad-ca": PEM }) };
  const env = withFile("new.pem");
  expect(await syncCaFile(env, deployer)).toBe(false);
  expect(readCaFile(env)).toBeUndefined();
  const written: string[] = [];
  const write = (text: string): void => void written.push(text);
  await parsed(
    caCertificateCommand(() => env, {
      deployer: () => deployer as Partial<TerraformDeployOperations> as TerraformDeployOperations,
      write,
    }),
    [],
    write,
  );
  expectTranscript("ca", [], { written: written.join("\n"), status: process.exitCode }, [[folder, "‹folder›"]]);
  expect([await writeCaFile(env, deployer), readCaFile(env)]).toEqual([false, PEM]);
  expect(await syncCaFile(env, { outputs: async () => ({ "nomad-ca": PEM + PEM }) })).toBe(true);
  expect(readCaFile(env)).toBe(PEM + PEM);
  // A suggested command that omitted its environment would run against production.
  await expect(
    writeCaFile({ ...env, name: "staging" }, { outputs: async () => ({}) as Record<string, string> }),
  ).rejects.toThrow(/ nomad-ca.*: GVFX_ENV=staging npm run gvfx -- deploy foundation$/);
});
