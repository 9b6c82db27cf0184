/** Where each door leads to what an environment names by its tailnet address. */
import { loadEnvironment } from "../../environments/load";
import { connect } from "../../scripts/systems/connect";

test("an operator reaches an address there, and a lab's where it is published", () => {
  expect(connect(loadEnvironment("production"), {}).translateAddress("100.64.0.31:8200")).toBe("100.64.0.31:8200");
  const { translateAddress: reach } = connect(loadEnvironment("lab"), {});
  expect(reach("100.127.0.31:8200")).toBe("127.0.0.1:18200");
  expect(reach("vault.example.com:8200")).toBe("vault.example.com:8200");
});

test("a port that a lab does not publish leads nowhere: beyond the lab, the address is another machine's", () => {
  expect(() => connect(loadEnvironment("lab"), {}).translateAddress("100.127.0.11:5432")).toThrow(
    /port 5432 of server-1; add it/,
  );
});
