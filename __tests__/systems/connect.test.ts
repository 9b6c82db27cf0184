/** Tests how each `Connection` resolves the tailnet addresses in an environment. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadEnvironment } from "../../environments/load";
import type { Environment } from "../../environments/schema";
import { connect } from "../../scripts/systems/connect";
import { MissingCredential } from "../../scripts/systems/credentials";
import { environment as production } from "../jobs/support/example-environment";

test("a tailnet address is used unchanged in production, and is translated to its published loopback port in the lab", () => {
  expect(connect(production, {}).translateAddress("100.64.0.31:8200")).toBe("100.64.0.31:8200");
  const { translateAddress: reach } = connect(loadEnvironment("lab"), {});
  expect(reach("100.127.0.31:8200")).toBe("127.0.0.1:18200");
  expect(reach("vault.example.com:8200")).toBe("vault.example.com:8200");
});

test("connecting to a lab machine's unpublished port is an error, because outside the lab its address belongs to another machine", () => {
  expect(() => connect(loadEnvironment("lab"), {}).translateAddress("100.127.0.11:5432")).toThrow(
    /port 5432 of server-1; add it/,
  );
});

describe("an operator's tokens", () => {
  const folder = mkdtempSync(join(tmpdir(), "state-"));
  const env: Environment = {
    ...production,
    nomad: { ...production.nomad, caFile: join(folder, "none.pem") },
    backend: { kind: "local", folder },
  };
  const deploy = (stack: string, names: readonly string[]): void => {
    const outputs = Object.fromEntries(names.map((name) => [name, { value: `value of ${name}` }]));
    writeFileSync(join(folder, `${stack}.tfstate`), JSON.stringify({ outputs }));
  };
  afterAll(() => rmSync(folder, { recursive: true }));

  test("are read per role from the local Terraform state, and are missing until the stack that creates them is deployed", () => {
    const connection = connect(env, {});
    expect(() => connection.nomad("reader")).toThrow(MissingCredential);
    deploy("foundation", ["reader-token", "operator-token", "management-token", "nomad-ca"]);
    expect(connection.nomad("reader")).toMatchObject({
      token: "value of reader-token",
      transport: { ca: "value of nomad-ca" },
    });
    expect(connection.nomad("operator").token).toBe("value of operator-token");
    expect(() => connection.nomad("cutover-operator")).toThrow(MissingCredential);
    expect(() => connection.consul()).toThrow(MissingCredential);
    deploy("cutover", ["operator-nomad-token", "operator-consul-token"]);
    expect(connection.nomad("cutover-operator").token).toBe("value of operator-nomad-token");
    expect(connection.consul().token).toBe("value of operator-consul-token");
  });

  test("are reported as missing if the Terraform state file is empty; for a corrupt state file the error names its backup", () => {
    const file = join(folder, "foundation.tfstate");
    writeFileSync(file, "");
    expect(() => connect(env, {}).nomad("reader")).toThrow(MissingCredential);
    writeFileSync(file, '{"outputs": {"reader-token": {"value": "cut off');
    expect(() => connect(env, {}).nomad("reader")).toThrow(`${file}.backup`);
  });

  test("from environment variables take precedence over those in the state", () => {
    deploy("foundation", ["reader-token", "nomad-ca"]);
    deploy("cutover", ["operator-consul-token"]);
    const connection = connect(env, { NOMAD_TOKEN: "nomad", CONSUL_HTTP_TOKEN: "consul" });
    expect([connection.nomad("reader").token, connection.consul().token]).toEqual(["nomad", "consul"]);
  });
});
