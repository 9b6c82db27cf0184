/** A changed key of the jump host, through the real CLI. ssh is a double that prints OpenSSH's error. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { production } from "../../environments/example";
import { Checkout } from "../command/support/checkout";
import { withRealMachines } from "../environments/support/real-machines";

const SSH_DOUBLE = `#!/bin/sh
echo 'Host key for bastion has changed and you have requested strict checking.
Host key verification failed.
Connection closed by UNKNOWN port 65535' >&2
exit 255`;
const checkout = new Checkout();
afterAll(checkout.remove);

test("when the jump host's SSH host key has changed, the error of `gvfx logs` names the jump host", async () => {
  const input = { ...withRealMachines(production), name: "live", backend: { kind: "local", folder: "state" } };
  checkout.write("gvfx.live.ts", `export default ${JSON.stringify(input)};`);
  checkout.variables.GVFX_ENV = "live";
  writeFileSync(join(checkout.variables.PATH, "ssh"), SSH_DOUBLE, { mode: 0o755 });
  expect((await checkout.gvfx("logs server-1 2>&1")).stdout).toContain("the host key of the jump host bastion");
});
