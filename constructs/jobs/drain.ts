/** Connection draining for a server that exits immediately on SIGTERM. */
import { loadShellScript } from "../shell-script";

export const DRAIN_SCRIPT_PATH = "local/drain.sh";

/** A wrapper, run as `drain.sh PORT COMMAND…`, that delays SIGTERM until the port has no open connections. */
export const DRAIN_SCRIPT = loadShellScript("constructs/jobs/drain.sh", {
  // DEPLOYED_COMMENT is part of the deployed script, so removing or rewording it would restart the API.
  DEPLOYED_COMMENT: "# The first wait ends when a signal was handled; the second has the command's own status.",
});
