/** Deleted secrets, against a real Vault dev server on loopback. */
import { execSync, spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { createServer, type AddressInfo } from "node:net";
import { SECRETS } from "../../../contracts/secrets";
import { fillSecrets, putSecrets } from "../../../scripts/keys/secrets/fill";
import { VaultClient } from "../../../scripts/systems/vault";
import { VaultSecretStore } from "../../../scripts/systems/vault-secret-store";
import { problem } from "../../command/problem";
import { environment } from "../../jobs/worked-example";
import { describeUnless } from "../../systems/terraform/terraform";

describeUnless(
  spawnSync("vault", ["version"]).status === 0 ? undefined : "vault is not on PATH",
  "a deleted secret",
  () => {
    const env = { ...environment, vault: { ...environment.vault!, kvMount: "secret" } };
    let server: ChildProcess;
    let address: string;
    const client = () => new VaultClient(address, {}, "root");
    const store = () => new VaultSecretStore(client(), "secret");
    const shell = (line: string) =>
      execSync(line, { env: { ...process.env, VAULT_ADDR: address, VAULT_TOKEN: "root" } });
    const init = () => fillSecrets(env, store(), async () => undefined);
    const backup = async () => (await client().readSecret("secret", "ops/backup"))!;
    const put = (field: string) =>
      putSecrets(env, store(), new Map([[SECRETS.find((s) => s.field === field)!, "given"]]));

    beforeAll(async () => {
      const probe = createServer().listen(0, "127.0.0.1");
      await once(probe, "listening");
      const listen = `127.0.0.1:${(probe.address() as AddressInfo).port}`;
      await once(probe.close(), "close");
      address = `http://${listen}`;
      const args = [
        "server",
        "-dev",
        "-dev-no-store-token",
        "-dev-root-token-id=root",
        `-dev-listen-address=${listen}`,
      ];
      server = spawn("vault", args, { stdio: ["ignore", "pipe", "ignore"] });
      await new Promise((ready) =>
        server.stdout!.on("data", (text) => String(text).includes("Root Token") && ready(text)),
      );
      await init();
    });
    afterAll(() => void server.kill());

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
  },
);
