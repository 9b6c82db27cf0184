/** Connection draining for a server that exits immediately on SIGTERM. */
import { loadShellScript } from "../shell-script";

export const DRAIN_SCRIPT_PATH = "local/drain.sh";

/** A wrapper, run as `drain.sh PORT COMMAND…`, that delays SIGTERM until the command has finished its requests. */
export const DRAIN_SCRIPT = loadShellScript("constructs/jobs/app/drain.sh");
