/** Stack ids in dependency order. The local test cluster (lab) has an additional first stack, "lab". */
export const STACK_IDS = ["foundation", "data-plane", "app", "cutover"] as const;
