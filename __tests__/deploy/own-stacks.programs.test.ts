/** A variable of main.ts on a real Nomad, deployed by the real Terraform with the tokens that foundation creates. */
import { NomadProvider } from "@cdktf/provider-nomad/lib/provider";
import { Variable } from "@cdktf/provider-nomad/lib/variable";
import { App, TerraformOutput, TerraformStack } from "cdktf";
import { NomadAccess } from "../../constructs/access/nomad-access";
import { configureBackend } from "../../constructs/state/backend";
import type { Environment } from "../../environments/schema";
import { deployStack } from "../../scripts/deploy/deploy";
import { requireRevokedVariablesDeleted } from "../../scripts/deploy/revoked-variables";
import { readSynthesizedStacks } from "../../scripts/systems/terraform/manifest";
import { chooseNomadTokenForLocalState } from "../../scripts/systems/terraform/nomad-role";
import { Terraform } from "../../scripts/systems/terraform/terraform";
import { problem } from "../command/support/problem";
import { NomadAgent } from "../jobs/support/nomad-agent";
import { missingProgram } from "../keys/secrets/support/dev-servers";
import { localEnvironment, useProject } from "../systems/terraform/support/project";
import { describeUnless, findMissingProviders } from "../systems/terraform/support/terraform";

describeUnless(missingProgram("nomad") ?? findMissingProviders("hashicorp/nomad"), "a variable of main.ts", () => {
  const agent = new NomadAgent("gvfx");
  useProject();
  beforeAll(() => agent.start(), 90_000);
  afterAll(() => agent.stop());

  test("is granted by foundation, explained when it is not, and never left behind when it is removed", async () => {
    const { address } = agent;
    const env: Environment = { ...localEnvironment, nomad: { ...localEnvironment.nomad, address, namespace: "gvfx" } };
    const { SecretID: secretId } = await agent.call<{ SecretID: string }>("POST", "acl/token", { Type: "management" });
    /** Synthesizes a double of foundation, with its real ACLs, and a stack with variables at `paths`. */
    const synthesize = (...paths: string[]): void => {
      const app = new App({ outdir: "cdktf.out", stackTraces: false });
      const [foundation, extras] = ["foundation", "extras"].map((id) => new TerraformStack(app, id));
      for (const stack of [foundation, extras]) configureBackend(stack, env.backend);
      new NomadProvider(foundation, "nomad", { address, secretId });
      const { tokens } = new NomadAccess(foundation, "access", { namespace: "gvfx", protect: false });
      const outputs = { management: secretId, deployer: tokens.deployer.secretId, reader: tokens.reader.secretId };
      for (const [role, value] of Object.entries(outputs))
        new TerraformOutput(foundation, `${role}-token`, { value, sensitive: true });
      new NomadProvider(extras, "nomad", { address });
      for (const path of paths) new Variable(extras, path, { namespace: "gvfx", path, items: { a: "1" } });
      app.synth();
    };
    const terraform = new Terraform(env);
    const deploy = (stack: string) => deployStack(env, stack, { terraform, say: () => undefined });
    const stored = async () => (await agent.call<{ Path: string }[]>("GET", "vars")).map(({ Path }) => Path);

    synthesize("team/notes");
    await deploy("foundation");
    expect(chooseNomadTokenForLocalState(env, "extras")).toBe("deployer-token");
    await deploy("extras");
    expect(await stored()).toEqual(["ready", "team/notes"]);
    const tokens = await terraform.outputs("foundation");
    process.env.NOMAD_TOKEN = tokens["reader-token"];
    expect(await terraform.hasChanges("extras")).toBe(false);

    process.env.NOMAD_TOKEN = tokens["deployer-token"];
    synthesize("team/notes", "team/new");
    await expect(deploy("extras")).rejects.toThrow(/Nomad refused the token[^]*gvfx deploy foundation/);

    synthesize();
    const plan = await terraform.plan("foundation", "foundation.tfplan");
    const check = () => requireRevokedVariablesDeleted(env, plan, readSynthesizedStacks("cdktf.out"), terraform);
    await expect(check()).rejects.toThrow(problem("variable-revoked", { stack: "extras", paths: ["team/notes"] }));
    delete process.env.NOMAD_TOKEN;
    await check();
    await deploy("foundation");
    await deploy("extras");
    expect([await stored(), chooseNomadTokenForLocalState(env, "extras")]).toEqual([["ready"], "deployer-token"]);
  }, 240_000);
});
