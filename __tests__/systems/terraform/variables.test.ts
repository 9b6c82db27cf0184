/** Tests the environment variables with which Terraform authenticates. */
import { buildTerraformCredentialEnv } from "../../../scripts/systems/connect";
import { environment } from "../../jobs/support/example-environment";

test("TFE_TOKEN is passed to Terraform as the state backend host's token, unless a TF_TOKEN_ variable is set for that host", () => {
  const backend = {
    kind: "hcp",
    hostname: "tfe.example-org.com",
    organization: "example-org",
    project: "platform",
    workspacePrefix: "gvfx",
  } as const;
  const before = { ...process.env };
  try {
    process.env.TFE_TOKEN = "any host's";
    expect(buildTerraformCredentialEnv({ ...environment, backend }, "app")).toMatchObject({
      TF_TOKEN_tfe_example__org_com: "any host's",
    });
    process.env.TF_TOKEN_tfe_example__org_com = "its own";
    expect(buildTerraformCredentialEnv({ ...environment, backend }, "app")).toMatchObject({
      TF_TOKEN_tfe_example__org_com: "its own",
    });
  } finally {
    process.env = before;
  }
});

test("an exported NOMAD_CACERT is hidden from Terraform, because the Nomad provider refuses it when the stack also sets a CA", () => {
  expect({ NOMAD_CACERT: "ca.pem", ...buildTerraformCredentialEnv(environment, "app") }.NOMAD_CACERT).toBeUndefined();
});
