/** `secrets init` after the secret store was lost, over a double of Vault's key-value engine. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SECRETS } from "../../../contracts/secrets";
import { JOBS } from "../../../contracts/services";
import type { Environment } from "../../../environments/schema";
import { HcpDouble } from "../../../lab/doubles/hcp/server";
import { fillMissingSecrets, putSecrets } from "../../../scripts/keys/secrets/fill";
import { refuseLostSecrets } from "../../../scripts/keys/secrets/lost-store";
import { computeSecretsState, readSecretPaths } from "../../../scripts/keys/secrets/state";
import { HcpClient } from "../../../scripts/systems/hcp";
import { environment } from "../../jobs/support/example-environment";
import { KeyValueDouble } from "./support/vault-double";

let folder: string;
let env: Environment;
let vault: KeyValueDouble;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "gvfx-lost-store-"));
  env = { ...environment, backend: { kind: "local", folder } };
  vault = new KeyValueDouble();
});
afterEach(() => rmSync(folder, { recursive: true }));

const init = () => fillMissingSecrets(env, vault.store, async () => undefined);

function recordDeployed(...jobs: string[]): void {
  const resources = jobs.map((name) => ({ mode: "managed", type: "nomad_job", name, instances: [{}] }));
  writeFileSync(join(folder, "data-plane.tfstate"), JSON.stringify({ version: 4, resources }));
}

test("after the data plane has run, init writes nothing to an empty store, and names the kit", async () => {
  recordDeployed(JOBS.postgres, JOBS.objectstore, JOBS.convex);
  await expect(init()).rejects.toMatchObject({
    id: "secrets-lost",
    data: { fields: ["POSTGRES_PASSWORD", "INSTANCE_SECRET", "BACKUP_KEY"] },
    message: expect.stringContaining("Fix: gvfx kit restore KIT --secrets"),
  });
  expect(vault.writes).toEqual([]);
});

test("a lost backup key alone is refused too, until the operator stores one", async () => {
  await init();
  recordDeployed(JOBS.convex);
  vault.paths.delete("ops/backup");
  await expect(init()).rejects.toMatchObject({ id: "secrets-lost", data: { fields: ["BACKUP_KEY"] } });
  await putSecrets(env, vault.store, new Map([[SECRETS.find(({ field }) => field === "BACKUP_KEY")!, "chosen-key"]]));
  await init();
  expect(vault.field("BACKUP_KEY")).toBe("chosen-key");
});

test("a deployed platform still gets a generated secret that a later version adds", async () => {
  await init();
  recordDeployed(JOBS.convex);
  vault.paths.delete("data/postgres-backup");
  expect((await init()).written).toEqual(["BACKUP_DB_PASSWORD"]);
});

test("jobs that were registered before their secrets existed, as by cdktf alone, do not block init", async () => {
  recordDeployed(JOBS.postgres, JOBS.objectstore);
  expect((await init()).written).toContain("BACKUP_KEY");
});

describe("with HCP Terraform", () => {
  const backend = { kind: "hcp", hostname: "hcp.invalid", organization: "example-org", workspacePrefix: "gvfx" };
  beforeEach(() => {
    const nomad = { ...env.nomad, caFile: join(folder, "ca.pem") };
    env = { ...env, nomad, backend: { ...backend, kind: "hcp", project: "platform" } };
  });
  const check = async (client: HcpClient | undefined): Promise<void> =>
    refuseLostSecrets(env, computeSecretsState(env, await readSecretPaths(vault.store, env)), () => client);

  test("the workspace's state decides, here that of a double of the API", async () => {
    const double = await HcpDouble.start({ tls: false });
    try {
      const client = new HcpClient(double.address, backend.organization, double.token);
      const id = await client.createWorkspace({ name: "gvfx-data-plane" }, "prj-1");
      writeFileSync(env.nomad.caFile, "");
      await check(client);
      const version = { serial: 1, lineage: "first" };
      const resources = [{ type: "nomad_job", name: JOBS.convex }];
      await client.lock(id);
      await client.uploadState(id, JSON.stringify({ version: 4, ...version, resources }), version);
      await expect(check(client)).rejects.toMatchObject({ id: "secrets-lost" });
    } finally {
      await double.close();
    }
  });

  test("once foundation is deployed, a state that cannot be read is not taken for an empty one", async () => {
    await check(undefined);
    writeFileSync(env.nomad.caFile, "");
    await expect(check(undefined)).rejects.toMatchObject({ id: "data-plane-state-unread" });
  });
});
