/** Exposes the guardian's ledger to __tests__/migration/cutover/guardian-entries.test.ts. */
import { Ledger } from "../../runtime/guardian/ledger";

export const program = { Ledger };
