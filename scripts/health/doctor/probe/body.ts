import { loadShellScript } from "../../../../constructs/shell-script";

/** The shared body of the shell script that collects facts on a node. script.ts prepends each node's variables. */
export const PROBE_SCRIPT_BODY = loadShellScript("scripts/health/doctor/probe/body.sh");
