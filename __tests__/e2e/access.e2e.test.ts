/** Reachability on the lab's tailnet, tested with real connections and packet filters. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { containerAddress } from "../../lab/constructs/names";
import type { NeighbourResult } from "../../scripts/drill/access/neighbour";
import { run } from "../../scripts/systems/run";
import { describeUnless } from "../systems/terraform/support/terraform";
import { environment, GVFX_LAB, inMachine, lab, labMissing } from "./support/lab-fixture";

interface Connection {
  readonly from: string;
  readonly to: string;
  readonly port: number;
  readonly granted: boolean;
  readonly reached: boolean;
}

interface AccessResult {
  readonly connections: readonly Connection[];
  readonly neighbours: readonly NeighbourResult[];
}

async function drillAccess(): Promise<AccessResult> {
  const { output } = await run(process.execPath, ["scripts/gvfx.mjs", "drill", "access", "--json"], {
    env: GVFX_LAB,
    // Exit status 1 means a deviation from the policy, which the tests report in detail.
    accept: [0, 1],
  });
  return JSON.parse(output) as AccessResult;
}

/** Edits the tailnet's policy manually, as its other users may. @param change a jq filter */
const editPolicy = (change: string) =>
  inMachine(
    "control",
    "sh",
    "-ec",
    `headscale policy get >/tmp/before; jq '${change}' /tmp/before >/tmp/after; headscale policy set --file /tmp/after`,
  );

const missing = labMissing() ?? (lab.tailnet ? undefined : "the lab has no tailnet");

describeUnless(missing, "access on the tailnet", () => {
  test("every member reaches what the policy grants it and nothing else, and a LAN neighbour reaches nothing", async () => {
    const { connections: seen, neighbours } = await drillAccess();
    expect(seen.filter(({ granted, reached }) => granted !== reached)).toEqual([]);
    expect(seen.length).toBeGreaterThan(1_000);
    const reaches = (from: string, to: string): number[] =>
      seen.filter((it) => it.from === from && it.to === to && it.reached).map(({ port }) => port);
    // Spelled out independently of the policy, as docs/architecture.md promises.
    expect(reaches("device", "server-1")).toEqual([53, 3000, 8787]);
    expect(reaches("operator", "server-1")).not.toEqual(expect.arrayContaining([5432]));
    expect(reaches("server-2", "server-1")).toEqual(expect.arrayContaining([5432, 9000]));
    expect(reaches("witness", "vault")).toEqual([]);
    expect(reaches("exchange", "server-1")).toEqual([]);
    expect(seen.filter(({ from, reached }) => from === "guest" && reached)).toEqual([]);
    expect(neighbours).toMatchObject(["server-1", "server-2", "witness"].map((node) => ({ node, verdict: "pass" })));
    const { tailnetAddress } = environment.nodes[0];
    expect(neighbours[0].closed).toEqual(
      expect.arrayContaining([
        ...[3000, 3210, 4646, 5432, 8500, 8787, 9000, 9101].map((port) => `${tailnetAddress}:${port}`),
        // A dynamic port, and a container's own address.
        expect.stringMatching(/^100\..*:[23]\d{4}$/),
        expect.stringMatching(/^172\..*:5432$/),
      ]),
    );
  });

  test("no lab container can route an unassigned tailnet address, or internet traffic, out through the Docker host", async () => {
    const { output } = await run("docker", ["ps", "--filter", `network=${lab.network.name}`, "--format", "{{.Names}}"]);
    const members = output
      .trim()
      .split("\n")
      .filter((name) => !name.endsWith("-control"));
    expect(members.length).toBeGreaterThan(10);
    const exchange = containerAddress(lab, lab.exchange.tailnetAddress);
    for (const member of members) {
      // Route lookups only: nothing is sent.
      const route = async (to: string) =>
        (await run("docker", ["exec", member, "sh", "-c", `ip route get ${to} 2>&1; true`])).output;
      expect(await route("100.127.0.250")).toMatch(/No route|unreachable/);
      expect(await route("192.0.2.1")).toMatch(
        member.includes("exchange") ? /No route|unreachable/ : `via ${exchange} `,
      );
    }
  });

  test("gvfx drill access detects a grant that an operator added to the tailnet policy by hand", async () => {
    await editPolicy(`.grants += [{ src: ["trader@lab.internal"], dst: ["tag:gvfx-db"], ip: ["tcp:5432"] }]`);
    try {
      const wrong = (await drillAccess()).connections.filter(({ granted, reached }) => granted !== reached);
      expect(wrong).toMatchObject([{ from: "device", to: "server-1", port: 5432, granted: false, reached: true }]);
    } finally {
      await inMachine("control", "headscale", "policy", "set", "--file", "/tmp/before");
    }
  });

  test("the foundation stack's Tailscale auth key enrolled the witness node, and cannot be reused for another device", async () => {
    const { folder } = environment.backend as { folder: string };
    const { resources } = JSON.parse(readFileSync(join(folder, "foundation.tfstate"), "utf8")) as {
      resources: { type: string; instances: { attributes: { key: string } }[] }[];
    };
    const { key } = resources.find(({ type }) => type === "tailscale_tailnet_key")!.instances[0].attributes;
    expect((await inMachine("witness", "tailscale", "status", "--json", "--peers=false")).output).toContain(
      '"tag:gvfx-witness"',
    );
    // A second tailscaled beside the device's own.
    const { output } = await inMachine(
      "device-tailnet",
      "sh",
      "-c",
      `cd /tmp
      tailscaled --tun=userspace-networking --state=mem: --socket=/tmp/second.sock --port=0 >/tmp/second.log 2>&1 &
      tailscale="tailscale --socket=/tmp/second.sock"
      $tailscale up --login-server="$CONTROL_SERVER" --auth-key=${key} --hostname=second --accept-dns=false --timeout=20s 2>&1
      $tailscale status --json --peers=false
      kill $!`,
    );
    expect(output).toContain("authkey already used");
    expect(output).not.toContain('"tag:gvfx-witness"');
  });
});
