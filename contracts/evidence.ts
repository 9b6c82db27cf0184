/** The steps of the migration that record their verdict in Consul, for later deploys. */

/** Cutover gates (checks with a recorded verdict) that a deploy may require to have passed. */
export const GATES_THAT_RECORD_EVIDENCE = ["data-move", "watch"] as const;

export type EvidenceGate = (typeof GATES_THAT_RECORD_EVIDENCE)[number];
