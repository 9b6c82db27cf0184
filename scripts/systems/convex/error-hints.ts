/** Formats an error as a message, adding troubleshooting hints for connection and SSH failures. */
import { formatError } from "../../../environments/errors";
import { Unreachable } from "../http";
import { SshFailure } from "../ssh";
import { suggestSandboxStart } from "../../../environments/sandbox";

export function explainConvexError(error: unknown): string {
  if (error instanceof Unreachable)
    return `${error.message}. Convex does not respond there: is it running, and is this machine in the tailnet? See: gvfx doctor${suggestSandboxStart()}`;
  if (error instanceof SshFailure)
    return `ssh: ${error.message}. Check the key and the address in the environment${suggestSandboxStart()}`;
  return formatError(error);
}
