/** The shell that `gvfx open --env` prepares, with the real Terraform reading a double of foundation's state. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readText } from "../../../contracts/text-file";
import { readCaFromVariables } from "../../../scripts/systems/client-variables";
import { connect } from "../../../scripts/systems/connect";
import {
  formatOperatorShellExports,
  unsetExportedNomadReaderToken,
} from "../../../scripts/systems/operator/shell-exports";
import { withRealMachines } from "../../environments/support/real-machines";
import { environment } from "../../jobs/support/example-environment";
import { missingProgram } from "../../keys/secrets/support/dev-servers";
import { describeUnless } from "./support/terraform";

describeUnless(missingProgram("terraform"), "a shell set up with the exports of `gvfx open --env`", () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx o'clock-"));
  const caFile = join(folder, "ca.pem");
  const env = {
    ...environment,
    nomad: { ...environment.nomad, caFile },
    backend: { kind: "local", folder } as const,
  };
  const output = (value: string) => ({ value, type: "string", sensitive: true });
  const outputs = { "reader-token": output("of-reader"), "operator-token": output("of-operator") };
  writeFileSync(caFile, withRealMachines("-----BEGIN"));
  writeFileSync(join(folder, "foundation.tfstate"), JSON.stringify({ version: 4, serial: 1, lineage: "a", outputs }));
  afterAll(() => rmSync(folder, { recursive: true }));

  function prepare(variables: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
    const script = `${formatOperatorShellExports(env, variables)}\nnode -p 'JSON.stringify(process.env)'`;
    expect(script).not.toContain("of-reader");
    const inherited = { PATH: process.env.PATH, CHECKPOINT_DISABLE: "1", ...variables };
    return JSON.parse(execFileSync("sh", ["-ec", script], { env: inherited, encoding: "utf8" }));
  }

  test("has Nomad's reader token and CA, and an empty NOMAD_CACERT, which the Terraform provider would otherwise reject", () => {
    const shell = prepare({ NOMAD_CACERT: "earlier.pem" });
    expect(shell).toMatchObject({ NOMAD_TOKEN: "of-reader", NOMAD_CACERT: "" });
    expect(readCaFromVariables("NOMAD", shell, readText)).toBe(readText(caFile));
  });

  test("lets gvfx choose each command's Nomad token, unless the operator exported NOMAD_TOKEN before or after the setup", () => {
    const shells = [prepare({}), prepare({ NOMAD_TOKEN: "before" }), { ...prepare({}), NOMAD_TOKEN: "afterwards" }];
    shells.forEach(unsetExportedNomadReaderToken);
    expect(shells.map((shell) => connect(env, shell).nomad("operator").token)).toEqual([
      "of-operator",
      "before",
      "afterwards",
    ]);
  });
});
