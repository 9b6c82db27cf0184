/** The list of ways to reach an environment that the optional folders add (docs/decisions/0011-lab-and-migration.md). */
import { ignoreMissingAddOn } from "../../environments/add-ons";
import type { EnvironmentAccess } from "./connection";

export function loadSandboxAccess(): { readonly access: EnvironmentAccess } | undefined {
  try {
    return require("../../lab/add-on/access");
  } catch (error) {
    return ignoreMissingAddOn(error);
  }
}
