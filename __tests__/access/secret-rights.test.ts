import { migrationSecretVariables } from "../../constructs/access/secret-rights";
import { parseEnvironment } from "../../environments/parse";
import { colocated } from "../environments/support/colocated";
import { production, synthesize } from "./support/identities";

const env = parseEnvironment("production", colocated);

test("the migration may read the secret with the exchange's API keys only if it is configured to copy a TimescaleDB database", () => {
  expect(migrationSecretVariables(env)).toContain("secrets/app/trading");
  const withoutDatabase = { ...env, dataMove: { ...env.dataMove, timescale: undefined } };
  expect(migrationSecretVariables(withoutDatabase).sort()).toEqual([
    "secrets/app/api-token",
    "secrets/data/convex-admin",
    "secrets/ops/alert",
  ]);
});

test("with Vault, no Nomad token has rights to secret variables", () => {
  expect(migrationSecretVariables(production)).toEqual([]);
  expect(JSON.stringify(synthesize(production).resource.nomad_acl_policy)).not.toContain("secret");
});
