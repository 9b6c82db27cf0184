/** SSH credentials for the lab's machines. The lab stack creates them, and the foundation stack uses them. */
import type { Construct } from "constructs";
import { CrossStackLocal } from "../../constructs/state/platform-stack";

export interface LabLogin {
  /** Public host keys by machine. */
  readonly hostKeys: Readonly<Record<string, string>>;
  /**
   * Docker container IDs by machine name. For the witness (the third Nomad server), the container ID replaces
   * production's Vultr instance ID.
   */
  readonly machines: Readonly<Record<string, string>>;
  /** OpenSSH private key that every lab machine accepts. Sensitive. */
  readonly sshPrivateKey: string;
}

/** Returns the lab's SSH credentials as cross-stack references for use in the stack of `scope`. */
export function labLogin(scope: Construct, login: LabLogin): LabLogin {
  const each = (prefix: string, values: Readonly<Record<string, string>>): Record<string, string> =>
    Object.fromEntries(
      Object.entries(values).map(([machine, value]) => [
        machine,
        new CrossStackLocal(scope, `${prefix}-${machine}`, value).expression as string,
      ]),
    );
  return {
    hostKeys: each("host-key", login.hostKeys),
    machines: each("machine", login.machines),
    sshPrivateKey: new CrossStackLocal(scope, "lab-ssh-key", login.sshPrivateKey).expression as string,
  };
}
