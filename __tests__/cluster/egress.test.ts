/** How a node routes the worker and the API through an exit node, and how it chooses one. */
import { spawnSync } from "node:child_process";
import { bundleText, nodeBundle } from "../../constructs/cluster/bundle";
import { EGRESS_PROGRAM, EGRESS_SERVICE } from "../../constructs/cluster/egress";
import type { ClusterNode } from "../../constructs/cluster/node";
import { apiJob, frontendJob, rlServiceJob } from "../../constructs/jobs/app";
import { workerJob } from "../../constructs/jobs/worker";
import { renderJob } from "../../constructs/nomad/render";
import { UNPINNED_IMAGES } from "../../contracts/images";
import type { Environment, EnvironmentInput } from "../../environments/schema";
import { cluster, existing, secretsOf } from "./support/cluster";

type EgressInput = NonNullable<EnvironmentInput["egress"]>;
const OTHER = "100.64.0.99";
const egress: EgressInput = {
  exitNodes: ["witness", OTHER],
  addresses: ["198.51.100.7", "198.51.100.8"],
  addressServices: ["https://address.example"],
};
const withEgress = (more: Partial<EgressInput> = {}): Environment =>
  existing((input) => {
    input.egress = { ...egress, ...more };
    if (input.tailnet.enabled) input.tailnet.exitNodeTag = "tag:exit-frankfurt";
  });

function files(env: Environment, node: "server1" | "witness"): Readonly<Record<string, string>> {
  const nodes = cluster(env);
  const bundle = nodeBundle(env, nodes[node], nodes.all, secretsOf(nodes[node] as ClusterNode));
  // Throws if the bundle contains a Terraform template.
  bundleText(bundle);
  return Object.fromEntries(
    bundle.filter(({ unit }) => unit === EGRESS_SERVICE).map(({ path, content }) => [path, content]),
  );
}

test("without exit nodes a node gets no egress files, and every task uses Docker's default network", () => {
  for (const env of [existing(), withEgress({ exitNodes: undefined })]) {
    expect([files(env, "server1"), files(env, "witness")]).toEqual([{}, {}]);
    expect(JSON.stringify(renderJob(workerJob(env, UNPINNED_IMAGES)))).not.toContain("network_mode");
  }
  expect(files(withEgress({ exitNodes: [OTHER] }), "witness")).toEqual({});
});

test("only the worker and the API use the exit node", () => {
  const env = withEgress();
  const networks = [workerJob, apiJob, frontendJob, rlServiceJob].map(
    (job) => renderJob(job(env, UNPINNED_IMAGES)).TaskGroups[0].Tasks[0].Config.network_mode,
  );
  expect(networks).toEqual(["gvfx-exchange", "gvfx-exchange", undefined, undefined]);
});

describe("exit node failover", () => {
  const WITNESS = "100.64.0.13";
  const KNOWN = "echo 198.51.100.7";
  const UNKNOWN = "echo 203.0.113.9";
  const THREE = ["a", "b", "c"].map((name) => `https://${name}.example`);

  /**
   * Runs the node's program for 60 rounds (two minutes). Shell functions are the doubles of what it calls; they see the
   * selected exit node in $selected, and $round.
   * @returns each change of the exit node, and the log
   */
  function run({ curl = KNOWN, ping = "true", dns = "true", addressServices = egress.addressServices }) {
    const doubles = `selected=
      tailscale() {
        for target; do :; done
        [ "$1" = set ] || { ${ping}; return; }
        [ "$selected" = "\${2#*=}" ] || echo "@\${2#*=}"
        selected=\${2#*=}
      }
      curl() { [ "$1" = -4 ] || return 2; ${curl}; }
      timeout() { ${dns}; }
      sleep() { [ "$round" -lt 60 ] || exit 0; }
      ip() { return 1; }
    `;
    const input = doubles + files(withEgress({ addressServices }), "server1")[EGRESS_PROGRAM];
    const { stdout, stderr, status } = spawnSync("/bin/sh", { input, encoding: "utf8", timeout: 20_000 });
    expect([status, stderr]).toEqual([0, ""]);
    const lines = stdout.trim().split("\n");
    return {
      changes: lines.filter((line) => line.startsWith("@")).map((line) => line.slice(1) || "none"),
      log: lines.filter((line) => !line.startsWith("@")),
    };
  }

  test.each([
    ["it is healthy", {}],
    ["the address service answers 429", { curl: "return 22" }],
    [
      "only the exit node's address is rate-limited",
      { curl: `case $* in *tailscale0*) return 22 ;; *) ${UNKNOWN} ;; esac` },
    ],
    ["the address service shows a maintenance page", { curl: "echo '<p>Back soon * 10.0.0.1</p>'" }],
    ["the address service is down", { curl: "return 28" }],
    [
      "one of three services is wrong",
      { addressServices: THREE, curl: `case $* in *//a.*) ${UNKNOWN} ;; *) ${KNOWN} ;; esac` },
    ],
    ["pings are lost, but requests pass", { ping: "[ $round != 3 ]" }],
  ])("keeps the first exit node when %s", (_, stateFolder) => expect(run(stateFolder).changes).toEqual([WITNESS]));

  test.each([
    ["has an unknown address", { curl: `if [ "$selected" = ${WITNESS} ]; then ${UNKNOWN}; else ${KNOWN}; fi` }],
    ["has no internet", { curl: `case $selected$* in ${WITNESS}*tailscale0*) return 28 ;; *) ${KNOWN} ;; esac` }],
    ["resolves no names", { dns: `[ "$selected" != ${WITNESS} ]` }],
    [
      "is down for a moment",
      { ping: `[ $round$target != 3${WITNESS} ]`, curl: `[ $round$selected != 3${WITNESS} ] && ${KNOWN}` },
    ],
  ])("switches to the next exit node, and stays there, when the first %s", (_, stateFolder) => {
    expect(run(stateFolder).changes.filter((exit) => exit !== "none")).toEqual([WITNESS, OTHER]);
  });

  test("selects no exit node while all are down, so that DNS keeps working, and logs the outage once", () => {
    const up = "[ $((round / 20)) != 1 ]";
    const { changes, log } = run({ ping: up, curl: `${up} && ${KNOWN}` });
    expect(changes).toEqual([WITNESS, "none", WITNESS]);
    expect(log).toHaveLength(3);
  });

  test("retries with backoff when the exit nodes are reachable but their public IP addresses are not the configured ones", () => {
    const { changes } = run({ curl: UNKNOWN });
    expect([changes.filter((exit) => exit === WITNESS).length, changes.at(-1)]).toEqual([6, "none"]);
  });

  test("returns to the same exit node instead of failing over if DNS also fails without an exit node", () => {
    expect(run({ dns: "false", curl: "return 6" }).changes).toEqual([WITNESS, "none", WITNESS]);
  });
});
