/** Deleted secrets, against a real Vault dev server on loopback. */
import { execSync } from "node:child_process";
import { SECRETS } from "../../../contracts/secrets";
import { fillMissingSecrets, putSecrets } from "../../../scripts/keys/secrets/fill";
import { VaultClient } from "../../../scripts/systems/vault";
import { VaultSecretStore } from "../../../scripts/systems/vault-secret-store";
import { problem } from "../../command/support/problem";
import { environment } from "../../jobs/support/example-environment";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { missingProgram, startVault, type DevServer } from "./support/dev-servers";

describeUnless(missingProgram("vault"), "a deleted secret", () => {
  const env = { ...environment, vault: { ...environment.vault!, kvMount: "secret" } };
  let server: DevServer;
  const client = () => new VaultClient(server.address, { ca: server.ca }, "root");
  const store = () => new VaultSecretStore(client(), "secret");
  const shell = (line: string) => execSync(line, { env: { ...process.env, ...server.variables } });
  const init = () => fillMissingSecrets(env, store(), async () => undefined);
  const backup = async () => (await client().readSecret("secret", "ops/backup"))!;
  const put = (field: string) =>
    putSecrets(env, store(), new Map([[SECRETS.find((s) => s.field === field)!, "given"]]));

  beforeAll(async () => {
    server = await startVault();
    await init();
  });
  afterAll(() => server.stop());

  test("is not replaced by init, and the advised command restores it", async () => {
    const before = await backup();
    shell("vault kv delete -mount=secret ops/backup");
    const refusal = await init().catch((error: unknown) => error);
    expect(refusal).toEqual(problem("secret-deleted", { paths: ["ops/backup"] }));
    shell(/vault kv undelete .*/.exec((refusal as Error).message)![0]);
    expect((await init()).written).toEqual([]);
    expect(await backup()).toEqual(before);
  });

  test("is replaced by an explicit put", async () => {
    shell("vault kv delete -mount=secret ops/backup");
    await put("BACKUP_KEY");
    expect((await backup()).fields).toEqual({ BACKUP_KEY: "given" });
  });

  test("is regenerated once it is destroyed", async () => {
    shell(`vault kv destroy -mount=secret -versions=${(await backup()).version} ops/backup`);
    expect((await init()).written).toEqual(["BACKUP_KEY"]);
  });

  test("is not replaced by a value derived from a put to another path", async () => {
    shell("vault kv delete -mount=secret app/trading");
    await expect(put("APP_DB_PASSWORD")).rejects.toThrow(problem("secret-deleted", { paths: ["app/trading"] }));
    expect((await client().readSecret("secret", "data/postgres-app"))!.version).toBe(1);
  });
});
