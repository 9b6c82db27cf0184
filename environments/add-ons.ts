/**
 * The list of modules that the optional folders add to the environments. The bundler accepts a `require` of a missing
 * file only inside a `try` (docs/decisions/0011-lab-and-migration.md).
 *
 * Each layer has its own list, because the bundler follows every entry, and each environment file would otherwise
 * compile the whole CLI. Add-ons that register themselves would make the schema depend on the order of imports.
 */

/** Rethrows an error from loading an add-on, unless it means that the add-on's folder has been deleted. */
export function ignoreMissingAddOn(error: unknown): undefined {
  const { code, message } = error as NodeJS.ErrnoException;
  if (code === "MODULE_NOT_FOUND" && /^Cannot find module '[./]+\w+\/add-on\//.test(message)) return undefined;
  throw error;
}

/** Loads the sandbox's section of the schema, and its rules. */
export function loadSandboxSettings<Module>(): Module | undefined {
  try {
    return require("../lab/add-on/settings");
  } catch (error) {
    return ignoreMissingAddOn(error);
  }
}

/** Loads the sandbox's environments. */
export function loadSandboxEnvironments<Module>(): Module | undefined {
  try {
    return require("../lab/add-on/environments");
  } catch (error) {
    return ignoreMissingAddOn(error);
  }
}
