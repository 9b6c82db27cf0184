/** Reports why an HCP Terraform run is waiting. It may wait forever, and Terraform's output is hidden during a plan. */

/**
 * Patterns of the messages that Terraform prints while an HCP Terraform run waits, each with its cause and fix.
 * "Waiting for … to start" counts only if it includes an elapsed time, because every run first prints that message
 * without one.
 */
const WAIT_REASONS: readonly (readonly [pattern: RegExp, reason: string])[] = [
  [/^Waiting for the manually locked workspace/, "the workspace is locked; unlock it there, when nothing needs it"],
  [
    /^Waiting for \d+ run\(s\) to finish before being queued/,
    "an earlier run is in progress or awaits confirmation; confirm or discard that one there",
  ],
  [/^Waiting for \d+ queued run\(s\) to finish/, "all agents are busy with other workspaces"],
  [
    /^Waiting for the \w+ to start.*elapsed/,
    "no agent has taken it, or a newer run of the workspace awaits confirmation; check that an agent of the pool is running on the tailnet",
  ],
  [/^Waiting for cost estimate/, "cost estimation is in progress"],
  [/^\d+ tasks still pending/, "the organization's run tasks have not finished"],
];

/** Returns a handler for Terraform's output lines that logs why an HCP Terraform run is waiting. */
export function createHcpRunWaitReasonLogger(stack: string, log: (line: string) => void): (line: string) => void {
  let run = "";
  return (line) => {
    run = /^https:\/\/\S+\/runs\/run-\S+$/.exec(line)?.[0] ?? run;
    const reason = WAIT_REASONS.find(([pattern]) => pattern.test(line))?.[1];
    const elapsed = /\((\S+) elapsed\)/.exec(line)?.[1];
    if (reason !== undefined)
      log(
        `${stack} waits in HCP Terraform${elapsed === undefined ? "" : ` for ${elapsed}`}: ${reason}${run && `: ${run}`}`,
      );
  };
}
