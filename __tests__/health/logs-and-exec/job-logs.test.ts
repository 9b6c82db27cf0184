/** Reads a failed allocation's logs from a double of Nomad. */
import { printJobLogs } from "../../../scripts/health/logs-and-exec/job-logs";
import type { NomadAllocation } from "../../../scripts/systems/nomad/client";

test("all logs of a failed allocation are requested together, and printed in order although they arrive in reverse", async () => {
  const tasks = ["setup", "main"].map((name) => ({ name, lastEvent: "Terminated" }));
  const allocation = { id: "a-1", jobId: "job", status: "failed", node: "server-1", tasks };
  const answers: (() => void)[] = [];
  const lines: string[] = [];
  await printJobLogs(
    "job",
    { follow: false, tail: 10 },
    {
      client: {
        allocations: async () => [allocation as unknown as NomadAllocation],
        taskLog: (_allocation, task, stream) =>
          new Promise((resolve) => {
            if (answers.unshift(() => resolve(`${task} ${stream}`)) === 4) for (const answer of answers) answer();
          }),
      },
      nodes: [],
      write: (line) => lines.push(line.split(" | ")[1]),
      docker: async () => undefined,
      status: "gvfx status",
    },
  );
  expect(lines).toEqual(["Terminated", "setup stdout", "setup stderr", "Terminated", "main stdout", "main stderr"]);
});
