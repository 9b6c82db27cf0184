/** The main sequence of the script that applies a bundle on one node. */
import { loadShellScript } from "../../shell-script";

/**
 * Last part of the apply script, which runs in one of three modes:
 * - `prepare` (adoption only) does everything that is possible while the former agent runs, so that all three servers
 * can then switch within seconds.
 * - `start` switches an adopted node, and immediately starts a server that is down or has never joined a cluster.
 * Starting a server cannot break quorum, and the first start of all three would otherwise wait forever.
 * - `turn` applies every other change, one node at a time, and requires a healthy cluster before and after.
 */
export const MAIN = loadShellScript("constructs/cluster/apply/main.sh");
