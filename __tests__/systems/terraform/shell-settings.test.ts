/** Tests which of the shell's variables gvfx hides from Terraform, and which stop cdktf. */
import { overrideShellSettings, requireHarmlessShellSettings } from "../../../constructs/state/shell-settings";
import type { Environment } from "../../../environments/schema";
import { problem } from "../../command/support/problem";
import { environment } from "../../jobs/support/example-environment";

const hcp: Environment = {
  ...environment,
  backend: { kind: "hcp", hostname: "tfe.example.org", organization: "org", project: "p", workspacePrefix: "gvfx" },
};

test("Terraform inherits only the documented TF_ variables, and an HCP Terraform workspace is left to the stack", () => {
  const kept = ["TF_CLI_CONFIG_FILE", "TF_PLUGIN_CACHE_DIR", "TF_TOKEN_a_b", "TF_FORCE_LOCAL_BACKEND", "NOMAD_TOKEN"];
  const removed = ["TF_WORKSPACE", "TF_OF_A_LATER_RELEASE", "TF_CLOUD_PROJECT", "VAULT_NAMESPACE"];
  const shell = Object.fromEntries([...kept, ...removed].map((name) => [name, "x"]));
  expect(Object.entries(overrideShellSettings(hcp, shell))).toEqual(removed.map((name) => [name, undefined]));
});

test.each([
  ["TF_CLI_ARGS", "-no-color -state=other"],
  ["TF_CLI_ARGS_apply", "-lock=false"],
  ["TF_CLI_ARGS_init", "-backend-config=path=other"],
  ["TF_REATTACH_PROVIDERS", "{}"],
  ["CONSUL_PARTITION", "other"],
  ["NOMAD_NAMESPACE", "other"],
])("cdktf is refused with %s=%s", (name, value) => {
  expect(() => requireHarmlessShellSettings(environment, { [name]: value })).toThrow(
    problem("terraform-variables", { names: [name] }),
  );
});

test("cdktf runs with empty or harmless values, and with the namespace that `open --env` exports", () => {
  const shell = {
    TF_WORKSPACE: "",
    TF_CLI_ARGS_plan: "-parallelism=2  -compact-warnings",
    TF_LOG: "debug",
    NOMAD_NAMESPACE: environment.nomad.namespace,
  };
  expect(() => requireHarmlessShellSettings(environment, shell)).not.toThrow();
});
