import { programText } from "./program";

/**
 * Source text of the backup program, bundled into one file.
 * @deprecated Kept only because it was released.
 */
export const BACKUP_SOURCE: string = programText("backup.mjs");
