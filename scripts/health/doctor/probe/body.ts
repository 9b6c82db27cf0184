import { loadShellScript } from "../../../../constructs/shell-script";

/** The part of the probe script that is the same on every node. script.ts prepends each node's settings and lists. */
export const PROBE_SCRIPT_BODY = loadShellScript("scripts/health/doctor/probe/body.sh");
