/** Names files as the lint rules' lists do. */
import { relative, sep } from "node:path";
import { fileURLToPath } from "node:url";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));

/**
 * @param {string} file absolute path
 * @returns {string} the path relative to the project's root, with forward slashes
 */
export const projectPath = (file) => relative(ROOT, file).replaceAll(sep, "/");
