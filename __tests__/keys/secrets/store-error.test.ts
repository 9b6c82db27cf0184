/** The reason in a secret store's failed response. */
import { UnexpectedResponse } from "../../../scripts/systems/http";
import { extractServerErrorMessage } from "../../../scripts/systems/store-error";
import { KeyValueDouble } from "./support/vault-double";

test.each([
  [403, '{"errors":["1 error occurred:\\n\\t* permission denied\\n\\n"]}', "permission denied"],
  [500, "No cluster leader\n", "No cluster leader"],
  [400, '{"errors":["invalid value top\\"secret"]}', "invalid value ***"],
  [500, 'invalid value "top\\"secret"', 'invalid value "***"'],
  [409, '{"Items":{"KEY":"another secret"}}', ""],
])(
  "the reason for a response with status %d and body %j is extracted without exposing a secret",
  (status, text, reason) => {
    expect(extractServerErrorMessage({ status, text, headers: {}, clockOffset: undefined }, ['top"secret'])).toBe(
      reason,
    );
  },
);

test("a 400 from Vault that is not a check-and-set failure is rethrown, not reported as a write conflict", async () => {
  const vault = new KeyValueDouble();
  const refusal = new UnexpectedResponse(400, "Vault", "the mount is being upgraded");
  vault.writeSecret = () => Promise.reject(refusal);
  await expect(vault.store.write("app/trading", { A: "b" }, undefined)).rejects.toBe(refusal);
});
