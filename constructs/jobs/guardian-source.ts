import { programModules } from "./program";

/** The guardian's modules, by file name. */
export const GUARDIAN_SOURCE: Readonly<Record<string, string>> = programModules("guardian");
