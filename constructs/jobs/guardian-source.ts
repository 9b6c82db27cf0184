import { programModules } from "./program";

/** Source text of the guardian program, by file name. */
export const GUARDIAN_SOURCE: Readonly<Record<string, string>> = programModules("guardian");
