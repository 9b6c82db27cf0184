/** The backups' Consul token after a rebuild, against a real Consul with ACLs. */
import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { production } from "../../../environments/example";
import { parseEnvironment } from "../../../environments/parse";
import { checkConsulSnapshotToken, replaceSnapshotTokenCommand } from "../../../scripts/keys/kit/snapshot-token";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { missingProgram, startConsul, type DevServer } from "../secrets/support/dev-servers";

describeUnless(missingProgram("consul"), "the check of a restored CONSUL_SNAPSHOT_TOKEN", () => {
  const management = randomUUID();
  let consul: DevServer;
  beforeAll(async () => {
    const tokens = { initial_management: management, agent: management };
    consul = await startConsul({ acl: { enabled: true, default_policy: "deny", tokens } });
  });
  afterAll(() => consul?.stop());

  function check(token: string, { permitted = true, address = consul.address } = {}) {
    const env = parseEnvironment("production", production);
    const backup = { clusterSnapshots: { consul: { permitted } } };
    const connection = { env: { ...env, dataPlane: { backup } }, consul: () => ({ addresses: [address] }) };
    const store = { read: async () => ({ fields: { CONSUL_SNAPSHOT_TOKEN: token } }) };
    return checkConsulSnapshotToken(connection as never, store as never);
  }

  test("warns of a token from another Consul without printing it, unless Consul's snapshots are off", async () => {
    const token = randomUUID();
    const warning = await check(token);
    expect(warning).toContain("Consul rejects CONSUL_SNAPSHOT_TOKEN");
    expect(warning).not.toContain(token);
    expect(await check(token, { permitted: false })).toBeUndefined();
  });

  test("accepts the token that its suggested command creates", async () => {
    // A shell function stands in for gvfx, and prints what that would store.
    const script = `gvfx() { cat; }; ${replaceSnapshotTokenCommand("gvfx")}`;
    const env = { PATH: process.env.PATH, ...consul.variables, CONSUL_HTTP_TOKEN: management };
    const token = execFileSync("sh", ["-c", script], { env, encoding: "utf8" }).trim();
    expect(token).toMatch(/^[0-9a-f-]{36}$/);
    expect(await check(token)).toBeUndefined();
  });

  test("says that the token was not checked if Consul is unreachable", async () => {
    expect(await check(management, { address: "http://127.0.0.1:1" })).toContain("was not checked");
  });
});
