import { encodeDocumentId } from "../../../../lab/systems/convex-ids";

/** Returns a valid document id that is the same for the same name. @param name at most 16 bytes */
export const idOf = (name: string, tableNumber = 10_001): string =>
  encodeDocumentId(tableNumber, Buffer.from(name.padStart(16)));
