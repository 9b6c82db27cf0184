/** Why something could not be asked or done, as a sentence with what helps. */
import { formatError } from "../../../environments/errors";
import { Unreachable } from "../../systems/http";
import { SshFailure } from "../../systems/ssh";

export function explain(error: unknown): string {
  if (error instanceof Unreachable)
    return `${error.message}. Nothing answers there as it should: is it running, and is this machine in the tailnet? See: gvfx doctor, and for the lab: gvfx lab status`;
  if (error instanceof SshFailure)
    return `ssh: ${error.message}. See which key and which address the environment names; a lab that was made anew has new keys: npm run lab`;
  return formatError(error);
}
