/** Optional and undeclared secrets, and Vault's errors, against a real dev server with foundation's policies. */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { secretEnvTemplate } from "../../../constructs/jobs/templates";
import { jobRules, operatorRules, vaultPolicyText, type VaultRules } from "../../../constructs/secrets/vault-rules";
import { buildSecretCatalog } from "../../../contracts/secrets";
import { JOBS } from "../../../contracts/services";
import type { Environment } from "../../../environments/schema";
import { describeMissingSecrets } from "../../../scripts/deploy/secrets";
import type { UndeclaredSecrets } from "../../../scripts/keys/secrets/undeclared";
import { connect } from "../../../scripts/systems/connect";
import { environment } from "../../jobs/support/example-environment";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { gvfxSecrets, missingProgram, startVault, type DevServer } from "./support/dev-servers";

describeUnless(missingProgram("vault"), "declared secrets in Vault", () => {
  let server: DevServer;
  let env: Environment;
  let operator: string;
  const run = (program: string, args: readonly string[], input?: string): string =>
    execFileSync(program, args, {
      env: { PATH: process.env.PATH, ...server.variables },
      input,
      encoding: "utf8",
      timeout: 30_000,
    });
  const vault = (...args: string[]): string => run("vault", args);
  const createToken = (name: string, rules: VaultRules): string => {
    run("vault", ["policy", "write", name, "-"], vaultPolicyText(rules));
    return vault("token", "create", `-policy=${name}`, "-field=token");
  };
  const secrets = (args: readonly string[], VAULT_TOKEN = operator) =>
    gvfxSecrets(env, args, { variables: { ...server.variables, VAULT_TOKEN }, readInput: () => "a stored value" });
  const check = async (token?: string): Promise<UndeclaredSecrets> =>
    JSON.parse((await secrets(["check", "--json"], token)).output) as UndeclaredSecrets;
  const lacked = () => describeMissingSecrets(connect(env, server.variables), [JOBS.api]);

  /** Renders the API's template with its policy in Vault Agent, which has the same template engine as Nomad. */
  function render(): string {
    const file = (name: string): string => join(server.folder, name);
    const rules = jobRules("gvfx", JOBS.api, { raftSnapshots: false, secrets: buildSecretCatalog(env) });
    writeFileSync(file("token"), createToken("api", rules));
    const contents = secretEnvTemplate(env, JOBS.api, ["HOOK", "HOOK_KEY"]).data;
    const config = {
      exit_after_auth: true,
      auto_auth: { method: [{ type: "token_file", config: { token_file_path: file("token") } }] },
      template: [{ contents, destination: file("rendered"), error_on_missing_key: true }],
    };
    writeFileSync(file("agent.json"), JSON.stringify(config));
    vault("agent", "-log-level=error", `-config=${file("agent.json")}`);
    return readFileSync(file("rendered"), "utf8").trim();
  }

  beforeAll(async () => {
    server = await startVault();
    const optional = { services: ["api" as const], required: false };
    env = {
      ...environment,
      vault: { ...environment.vault!, operatorAddress: server.address },
      app: { secrets: { HOOK: optional, HOOK_KEY: optional } },
    };
    vault("secrets", "enable", "-path=gvfx", "kv-v2");
    operator = createToken("operator", operatorRules("gvfx", buildSecretCatalog(env)));
    await gvfxSecrets({ ...env, app: undefined }, ["init"], { variables: server.variables });
  });
  afterAll(() => server.stop());

  test("an optional secret that was never set blocks neither a deploy nor the job's template; a soft-deleted one is reported as missing", async () => {
    expect([await lacked(), render()]).toEqual([[], ""]);
    await secrets(["put", "HOOK_KEY", "--file", "-"]);
    expect([await lacked(), render()]).toEqual([[], 'HOOK_KEY="a stored value"']);
    vault("kv", "delete", "gvfx/app/declared/HOOK_KEY");
    expect(await lacked()).toEqual(["gvfx-api lacks HOOK_KEY"]);
  });

  test("secrets check finds undeclared Vault paths and fields with the operator's token, and the commands that it prints remove them", async () => {
    vault("kv", "put", "gvfx/app/declared/OLD", "OLD=first-value");
    vault("kv", "put", "gvfx/with space", "A=second-value");
    vault("kv", "patch", "gvfx/ops/backup", "STRAY=third-value", "BACKUP_KEY_BEFORE=fourth-value");
    const { undeclared, unlisted } = await check();
    expect([undeclared.map(({ path, field }) => [path, field]), unlisted]).toEqual([
      [
        ["app/declared/OLD", undefined],
        ["with space", undefined],
        ["ops/backup", "STRAY"],
      ],
      [],
    ]);
    const { output } = await secrets(["check"]);
    expect([output.includes("gvfx/app/declared/OLD"), output.includes("-value")]).toEqual([true, false]);
    for (const { remove } of undeclared) run("sh", ["-c", remove]);
    expect(await check()).toMatchObject({ undeclared: [], unlisted: [] });
  });

  test("check reports that the token lacks permission to list secrets", async () => {
    const token = createToken("no-list", { path: { "gvfx/data/*": { capabilities: ["read"] } } });
    expect((await check(token)).unlisted).toEqual([
      { path: "*", reason: expect.stringContaining("permission denied") },
    ]);
  });

  test("when Vault is sealed, secrets check exits 2 and shows Vault's error message", async () => {
    vault("operator", "seal");
    expect(await secrets(["check"])).toEqual({ status: 2, output: expect.stringContaining("Vault is sealed") });
  });
});
