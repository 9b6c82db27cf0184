/**
 * Shell functions that install a pinned version of Nomad or Consul. Used by the script that configures a node, and by
 * the first-boot script of the witness (the third Nomad server).
 */
import { loadShellScript } from "../../shell-script";

/**
 * Defines two shell functions. `program_ready NAME VERSION URL SHA256` downloads a binary to `$work/NAME` unless that
 * version is installed, and `program_place NAME` installs it. They are separate so that no download runs between a
 * health check and a restart. Requires `$work`, `$programs`, `$cache`, `say` and `fail`.
 */
export const INSTALL_PROGRAMS = loadShellScript("constructs/cluster/apply/install.sh");
