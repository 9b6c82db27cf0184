/** Vault's conventions and mounts, against a real dev server. */
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { Environment } from "../../../environments/schema";
import { describeMissingSecrets } from "../../../scripts/deploy/secrets";
import { connect } from "../../../scripts/systems/connect";
import { RejectedToken } from "../../../scripts/systems/credentials";
import { readSecretValue } from "../../../scripts/systems/secrets";
import { requireNoVaultMountConflicts } from "../../../scripts/systems/vault-ownership";
import { all, synthesize } from "../../access/support/identities";
import { problem } from "../../command/support/problem";
import { environment } from "../../jobs/support/example-environment";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { DOTENV_FILES, gvfxSecrets, missingProgram, startVault, type DevServer } from "./support/dev-servers";

describeUnless(missingProgram("vault"), "secrets in Vault", () => {
  let server: DevServer;
  const { resource } = synthesize(environment);
  const vault = (args: readonly string[], input?: string): string =>
    execFileSync("vault", args, { env: { PATH: process.env.PATH, ...server.variables }, input, encoding: "utf8" });
  const using = (kvMount: string, more: Partial<NonNullable<Environment["vault"]>> = {}): Environment => ({
    ...environment,
    vault: { ...environment.vault!, operatorAddress: server.address, kvMount, ...more },
  });
  const secrets = (env: Environment, args: readonly string[], variables = {}, input = "") =>
    gvfxSecrets(env, args, { variables: { ...server.variables, ...variables }, readInput: () => input });
  const value = (env: Environment, field: string) => readSecretValue(connect(env, server.variables), field);

  beforeAll(async () => {
    server = await startVault();
    const [{ description: ownMount }] = all(resource, "vault_mount");
    const [{ description: ownLogin }] = all(resource, "vault_jwt_auth_backend");
    vault(["secrets", "enable", "-path=gvfx", `-description=${ownMount}`, "kv-v2"]);
    vault(["auth", "enable", "-path=jwt-nomad", `-description=${ownLogin}`, "jwt"]);
    vault(["auth", "enable", "-path=theirs", "jwt"]);
    for (const path of ["team/kv", "dotenv-0", "dotenv-1"]) vault(["secrets", "enable", `-path=${path}`, "kv-v2"]);
    vault(["secrets", "enable", "-path=old", "-version=1", "kv"]);
    vault(["kv", "put", "team/kv/bingx", "key=from-version-2"]);
    vault(["kv", "put", "old/bingx", "key=from-version-1"]);
  });
  afterAll(() => server.stop());

  test.each(DOTENV_FILES.map((file, index) => [...file, index] as const))(
    "init imports a .env file %s",
    async (_, text, index) => {
      const env = using(`dotenv-${index}`);
      await secrets(env, ["init", "--dotenv", "-"], {}, text);
      expect([await value(env, "API_TOKEN"), await value(env, "BINGX_API_KEY")]).toEqual(["legacy-token-1", "bingx-1"]);
    },
  );

  test("secrets put works with only the operator policy, a token in ~/.vault-token, VAULT_CAPATH, and an address with trailing slashes", async () => {
    const { policy } = all(resource, "vault_policy").find(({ name }) => String(name).endsWith("operator"))!;
    vault(["policy", "write", "operator", "-"], String(policy));
    const home = join(server.folder, "home");
    mkdirSync(home);
    writeFileSync(join(home, ".vault-token"), vault(["token", "create", "-policy=operator", "-field=token"]));
    const variables = { HOME: home, VAULT_TOKEN: "", VAULT_CACERT: "", VAULT_CAPATH: join(server.folder, "tls") };
    const env = using("gvfx", { operatorAddress: `${server.address}//` });
    expect((await secrets(env, ["put", "ALERT_TOKEN", "--file", "-"], variables, "by-login")).status).toBe(0);
    expect(await value(env, "ALERT_TOKEN")).toBe("by-login");
  });

  test("an expired Vault token gives one short error in secrets check, and fails the pre-deploy check of only the foundation stack", async () => {
    const VAULT_TOKEN = vault(["token", "create", "-ttl=1s", "-field=token"]);
    await pause(1_500);
    const { status, output } = await secrets(using("gvfx"), ["check"], { VAULT_TOKEN });
    expect([status, /expired/.test(output), output.split("\n").length <= 3]).toEqual([2, true, true]);
    const connection = connect(using("gvfx"), { ...server.variables, VAULT_TOKEN });
    expect(await describeMissingSecrets(connection, ["gvfx-api"])).toEqual([]);
    await expect(requireNoVaultMountConflicts(connection)).rejects.toThrow(RejectedToken);
  });

  test.each([
    ["team/kv/bingx#key", "from-version-2"],
    ["old/bingx#key", "from-version-1"],
  ])("put --from %s copies the secret into a mount whose path contains a slash", async (from, expected) => {
    const args = ["put", "BINGX_API_KEY", "--overwrite", "--from-vault", server.address, "--from", from];
    const source = { SOURCE_VAULT_TOKEN: "root", SOURCE_VAULT_CACERT: server.variables.VAULT_CACERT };
    expect((await secrets(using("team/kv"), args, source)).status).toBe(0);
    expect(await value(using("team/kv"), "BINGX_API_KEY")).toBe(expected);
  });

  test("writing a secret to a KV version 1 mount is refused, and the mount is unchanged", async () => {
    const store = connect(using("old"), server.variables).secrets("write");
    await expect(store.write("app/api", { A: "b" }, undefined)).rejects.toThrow(
      problem("vault-mount", { mount: "old" }),
    );
    expect((await secrets(using("old"), ["init"])).status).toBe(2);
    expect(JSON.parse(vault(["kv", "list", "-format=json", "old"]))).toEqual(["bingx"]);
  });

  test("a write that expects a new secret is refused as a conflict if the secret already exists", async () => {
    const store = connect(using("gvfx"), server.variables).secrets("write");
    await store.write("app/api", { A: "first" }, undefined);
    const conflict = problem("secret-conflict", { path: "gvfx/app/api" });
    await expect(store.write("app/api", { A: "second" }, undefined)).rejects.toThrow(conflict);
  });

  test.each([
    ["its own mount and login", "gvfx", {}, false],
    ["free paths", "unused", { authPath: "unused" }, false],
    ["an existing mount, with consent", "team/kv", { existingKvMount: true }, false],
    ["an existing mount", "team/kv", {}, true],
    ["a version 1 mount, even with consent", "old", { existingKvMount: true }, true],
    ["consent for a missing mount", "unused", { existingKvMount: true }, true],
    ["a path above a mount", "team", {}, true],
    ["a path below a mount", "secret/gvfx", { existingKvMount: true }, true],
    ["an existing login", "gvfx", { authPath: "theirs" }, true],
  ])(
    "before the foundation stack is deployed, its Vault mount and auth paths are refused only if they conflict with existing ones (case: %s)",
    async (_, kvMount, more, refused) => {
      const outcome = await requireNoVaultMountConflicts(connect(using(kvMount, more), server.variables)).catch(
        (error) => error,
      );
      expect(outcome).toEqual(refused ? problem("vault-conflict", { problems: [expect.any(String)] }) : undefined);
    },
  );
});
