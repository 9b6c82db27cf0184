import * as protocol from "../../../../runtime/worker-lease/protocol";
import { importWithDefect, type Replacement } from "../../support/planted-defects";

export type Protocol = typeof protocol;

/** Returns the real protocol module, or a copy of it with the given defect planted. */
export function loadProtocol(defect?: Replacement): Protocol {
  return defect ? importWithDefect(["protocol"], { module: "protocol.ts", ...defect }) : protocol;
}
