import { readRuntimeProgram } from "./program";

/** Source text of the backup program, bundled into one file. @deprecated Kept only for backward compatibility. */
export const BACKUP_SOURCE: string = readRuntimeProgram("backup.mjs");
