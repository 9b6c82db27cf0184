/**
 * Shell functions that unpack a node's bundle of configuration files, compare it with the installed files, and install
 * it.
 */
import { loadShellScript } from "../../shell-script";

/** Prefix of the header line that precedes each file in a node's bundle of configuration files. */
export const BUNDLE_FILE_HEADER_PREFIX = "@@file";

/**
 * Defines the shell functions that unpack and install a node's configuration bundle. A bundle is text: for each file, a
 * header line `@@file UNIT MODE GROUP PATH` followed by its content. Requires `$work`, `$bundle`, `$state` and `say`.
 */
export const BUNDLE_INSTALL_FUNCTIONS = loadShellScript("constructs/cluster/apply/files.sh");
