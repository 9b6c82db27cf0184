import { programText } from "./program";

/** The backup's program, one file. */
export const BACKUP_SOURCE: string = programText("backup.mjs");
