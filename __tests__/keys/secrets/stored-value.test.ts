import { prepareSecretValue } from "../../../scripts/keys/secrets/stored-value";

test.each([
  ["a NUL byte", "a\0b"],
  ["a line that is too long once it is quoted", "\n".repeat(32_500)],
])("refuses a secret with %s", (_, value) => {
  expect(() => prepareSecretValue("KEY", value)).toThrow(expect.objectContaining({ id: "secret-not-deliverable" }));
});

test("a secret value with quotes, a newline and 60,000 characters is stored unchanged", () => {
  const value = ` "\${a}"\n${"x".repeat(60_000)}`;
  expect(prepareSecretValue("KEY", value)).toBe(value);
});
