/** The LAN neighbour's real script, on a node that is a network namespace. A listener named nomad is the agent's double. */
import { spawnSync } from "node:child_process";
import { loadEnvironment } from "../../environments/load";
import { attemptNeighbourConnections, type NeighbourResult } from "../../scripts/drill/access/neighbour";
import { CAN_LINK_NODES, LinkedNodes } from "../gateway/support/linked-nodes";
import { waitUntil } from "../support/wait";
import { describeUnless } from "../systems/terraform/support/terraform";

const lab = loadEnvironment("lab");
const ADDRESS = lab.witness.tailnetAddress!;
const [FIXED, DYNAMIC] = [`${ADDRESS}:4646`, `${ADDRESS}:23456`];
const AGENT = `process.title = "nomad";
for (const [port, host] of [[4646, "${ADDRESS}"], [23456, "0.0.0.0"], [4647, "127.0.0.1"]])
  require("net").createServer((socket) => socket.destroy()).listen(port, host);`;
const hasTools = spawnSync("sh", ["-c", "command -v iptables && command -v ss"]).status === 0;

describeUnless(CAN_LINK_NODES && hasTools ? undefined : "no network namespaces, iptables or ss", "neighbour", () => {
  const nodes = new LinkedNodes();
  const onNode = (script: string): string => nodes.run("local", script);

  async function attempt(...rules: string[]): Promise<NeighbourResult> {
    onNode(["iptables -t mangle -F", ...rules.map((rule) => `iptables -t mangle -A PREROUTING ${rule}`)].join("\n"));
    const run = async (script: string) => onNode(`set +e\n${script}`).split("\n");
    const [result] = await attemptNeighbourConnections(lab, [
      { name: "witness", role: "witness", address: ADDRESS, run },
    ]);
    expect(onNode("ip link; ip route")).not.toContain("gvfx-lan");
    return result;
  }

  beforeAll(async () => {
    await nodes.create();
    onNode(`ip address add ${ADDRESS}/32 dev near`);
    nodes.start("local", [process.execPath, "-e", AGENT]);
    await waitUntil(() => onNode("ss -Hlnt").includes(":4647"), "the agent's double listens", {
      ms: 30_000,
      everyMs: 100,
    });
  });
  afterAll(() => nodes.destroy());

  test("reaches a node without rules, and replaces the link of a killed drill", async () => {
    onNode("ip link add gvfx-lan0 type veth peer name leftover");
    expect(await attempt()).toMatchObject({ verdict: "fail", open: [FIXED, DYNAMIC] });
  });

  test("finds the port that the rules omit", async () => {
    const result = await attempt("! -i lo -p tcp --dport 4646 -j DROP");
    expect(result).toMatchObject({ verdict: "fail", open: [DYNAMIC], closed: [FIXED] });
  });

  test("passes if the rules cover every port", async () => {
    const result = await attempt("! -i lo -p tcp --dport 4646:32000 -j DROP");
    expect(result).toMatchObject({ verdict: "pass", closed: [FIXED, DYNAMIC] });
  });

  test.each([
    ["none of the neighbour's packets arrives", "! -i lo -j DROP"],
    ["the node itself cannot connect", "-p tcp --dport 4646:32000 -j DROP"],
  ])("is inconclusive if %s", async (_title, rule) => {
    expect(await attempt(rule)).toMatchObject({ verdict: "inconclusive", closed: [] });
  });
});
