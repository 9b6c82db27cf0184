/**
 * Measures the latency that the guard proxy adds to a Convex call. One process in the container of Convex's double
 * alternates between the double's own port and HAProxy's.
 */
import { execFileSync } from "node:child_process";
import { convexJob } from "../../constructs/jobs/convex";
import { guardedPort } from "../../constructs/jobs/guard-proxy";
import { TESTED_TAGS } from "../../contracts/images";
import { DEFAULT_PORTS } from "../../contracts/services";
import { environment, pinned } from "./support/example-environment";
import { waitFor } from "./support/nomad-agent";
import { docker, TaskContainer } from "./support/task-container";

const HAPROXY = `haproxy:${TESTED_TAGS.haproxy}`;
const START = `#!/bin/sh\nINSTANCE_SECRET=${"0".repeat(64)} exec bun /convex/main.js "$@"`;
const CALLS = `
const times = { ${DEFAULT_PORTS.convex}: [], ${guardedPort(DEFAULT_PORTS.convex)}: [] };
const body = JSON.stringify({ path: "e2e:ping", args: {}, format: "json" });
const options = { method: "POST", headers: { "content-type": "application/json" }, body };
for (let call = -500; call < 5000; call++)
  for (const port in times) {
    const start = performance.now();
    const result = await (await fetch("http://127.0.0.1:" + port + "/api/query", options)).json();
    if (result.status !== "success") throw new Error(JSON.stringify(result));
    if (call >= 0) times[port].push(performance.now() - start);
  }
for (const [port, list] of Object.entries(times)) {
  list.sort((a, b) => a - b);
  console.log("port " + port + ": median " + list[2500].toFixed(3) + " ms, p99 " + list[4950].toFixed(3) + " ms");
}`;

test("5,000 queries directly, and 5,000 through the guard proxy", async () => {
  execFileSync(process.execPath, ["lab/commands/images.mjs", "convex"]);
  const convex = new TaskContainer(convexJob(environment, pinned), "convex");
  try {
    await convex.start(HAPROXY, "gvfx-lab/convex:lab", { "/convex/run_backend.sh": START });
    const url = `http://127.0.0.1:${convex.ports.api}/version`;
    await waitFor("Convex", async () => (await fetch(url, { signal: AbortSignal.timeout(2_000) })).ok);
    const latency = docker("exec", convex.id, "bun", "--eval", CALLS);
    const memory = docker("exec", convex.id, "sh", "-c", "grep Rss $(grep -lP '^Name:\\tloader' /proc/*/status)");
    process.stdout.write(`${latency}\nHAProxy's memory:\n${memory}\n`);
  } finally {
    convex.remove(HAPROXY);
  }
}, 600_000);
