/**
 * Hostnames of HCP Terraform or Terraform Enterprise, and the environment variable that holds Terraform's token for
 * each.
 */
import { terraformBackendSchema } from "../../../environments/schema/operations";
import { hcpTokenVariableName, buildHcpTokenVariables } from "../../../scripts/systems/terraform/token";

const problemOf = (hostname: string) =>
  terraformBackendSchema.safeParse({
    kind: "hcp",
    hostname,
    organization: "example-org",
    project: "p",
    workspacePrefix: "gvfx",
  }).error?.issues[0].message;

test.each([
  "app.terraform.io",
  "tfe.example-org.com",
  "TFE.example.com",
  "tfe",
  "localhost:8443",
  "xn--bcher-kva.example",
])("%s is accepted as a hostname", (hostname) => expect(problemOf(hostname)).toBeUndefined());

test.each([
  ["https://app.terraform.io", "app.terraform.io"],
  ["https://tfe.example.com:8443/app/example-org", "tfe.example.com:8443"],
  ["tfe.example.com/", "tfe.example.com"],
  ["https://", "app.terraform.io"],
  ["", "app.terraform.io"],
])("the hostname '%s' is refused, and the error suggests a valid one", (hostname, instead) =>
  expect(problemOf(hostname)).toMatch(new RegExp(`\\n +Fix: hostname: "${instead}"$`)),
);

test("the name of the TF_TOKEN_ variable encodes the hostname's dots and dashes, and its value takes precedence over TFE_TOKEN", () => {
  expect(hcpTokenVariableName("tfe.my-org.example.com")).toBe("TF_TOKEN_tfe_my__org_example_com");
  const given = (variables: Record<string, string>) => buildHcpTokenVariables("a.b", variables);
  expect([
    given({ TF_TOKEN_a_b: "own", TFE_TOKEN: "any" }),
    given({ TF_TOKEN_a_b: "", TFE_TOKEN: "any" }),
    given({ TFE_TOKEN: "" }),
  ]).toEqual([{ TF_TOKEN_a_b: "own" }, { TF_TOKEN_a_b: "any" }, {}]);
});
