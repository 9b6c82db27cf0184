/** The steps of the migration that record their verdict in Consul, for later deploys. */

/** Cutover gates (checks with a recorded verdict) that a deploy may require to have passed. */
export const EVIDENCE_GATES = ["data-move", "watch"] as const;

export type EvidenceGate = (typeof EVIDENCE_GATES)[number];
