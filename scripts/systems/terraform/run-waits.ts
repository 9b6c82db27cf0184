/** A run in HCP Terraform that waits may wait without end, and Terraform says so where nobody looks: its output is kept while it plans. */

/** By what Terraform says: why a run waits, and what an operator can do. The first "to start" comes with every run. */
const WAITS: readonly (readonly [said: RegExp, why: string])[] = [
  [/^Waiting for the manually locked workspace/, "the workspace is locked; unlock it there, when nothing needs it"],
  [
    /^Waiting for \d+ run\(s\) to finish before being queued/,
    "a run before it is under way, or waits to be confirmed; confirm or discard that one there",
  ],
  [/^Waiting for \d+ queued run\(s\) to finish/, "runs of other workspaces have all agents"],
  [
    /^Waiting for the \w+ to start.*elapsed/,
    "no agent has taken it, or a newer run of the workspace waits to be confirmed; look whether one of the pool runs on the tailnet",
  ],
  [/^Waiting for cost estimate/, "its cost is estimated"],
  [/^\d+ tasks still pending/, "tasks that the organization has put before it have not ended"],
];

/** @returns what takes each line that Terraform says, and tells what a run waits for */
export function reportRunWaits(stack: string, tell: (line: string) => void): (line: string) => void {
  let run = "";
  return (line) => {
    run = /^https:\/\/\S+\/runs\/run-\S+$/.exec(line)?.[0] ?? run;
    const why = WAITS.find(([said]) => said.test(line))?.[1];
    const elapsed = /\((\S+) elapsed\)/.exec(line)?.[1];
    if (why !== undefined)
      tell(
        `${stack} waits in HCP Terraform${elapsed === undefined ? "" : ` for ${elapsed}`}: ${why}${run && `: ${run}`}`,
      );
  };
}
