/** The environment in which git reads a checkout of the app. */

/** Git sets these in hooks and aliases. They override `-C`, so `git init` would reinitialize the operator's repository. */
const REPOSITORY_VARIABLES =
  /^GIT_(DIR|COMMON_DIR|(IMPLICIT_)?WORK_TREE|(INDEX|GRAFT|SHALLOW)_FILE|OBJECT_DIRECTORY|ALTERNATE_OBJECT_DIRECTORIES|QUARANTINE_PATH|NAMESPACE|PREFIX|CONFIG)$/;

/**
 * Returns variables with which git uses only the folder that it is given, never prompts, and does not refresh the index.
 * @param {Readonly<Record<string, string | undefined>>} variables
 * @returns {Record<string, string | undefined>}
 */
function isolateGit(variables) {
  const kept = Object.entries(variables).filter(([name]) => !REPOSITORY_VARIABLES.test(name));
  return { ...Object.fromEntries(kept), GIT_TERMINAL_PROMPT: "0", GIT_OPTIONAL_LOCKS: "0" };
}

module.exports = { isolateGit };
