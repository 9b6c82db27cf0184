/** What logs in to the machines of a lab: made by LabStack, used by foundation. */
import type { Construct } from "constructs";
import { FromOtherStack } from "../state/platform-stack";

export interface LabLogin {
  /** Public host keys by machine. */
  readonly hostKeys: Readonly<Record<string, string>>;
  /** Container ids by machine. The witness's stands in for the id of its Vultr instance. */
  readonly machines: Readonly<Record<string, string>>;
  /** OpenSSH private key that every machine admits. Sensitive. */
  readonly sshPrivateKey: string;
}

/** The login as the stack of `scope` may use it. */
export function labLogin(scope: Construct, login: LabLogin): LabLogin {
  const each = (prefix: string, values: Readonly<Record<string, string>>): Record<string, string> =>
    Object.fromEntries(
      Object.entries(values).map(([machine, value]) => [
        machine,
        new FromOtherStack(scope, `${prefix}-${machine}`, value).expression as string,
      ]),
    );
  return {
    hostKeys: each("host-key", login.hostKeys),
    machines: each("machine", login.machines),
    sshPrivateKey: new FromOtherStack(scope, "lab-ssh-key", login.sshPrivateKey).expression as string,
  };
}
