/** Prints the lab's state, and the logs of everything unhealthy in it. */
export function printDiagnostics(title: string): void;
