import { readRuntimeProgramFiles } from "./program";

/** Source text of the guardian program, by file name. @deprecated Kept only for backward compatibility. */
export const GUARDIAN_SOURCE: Readonly<Record<string, string>> = readRuntimeProgramFiles("guardian");
