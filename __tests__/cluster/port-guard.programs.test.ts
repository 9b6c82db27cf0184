/** Runs the port guard with each firewall program, and sends it real packets. */
import { once } from "node:events";
import { portGuardFiles } from "../../constructs/cluster/port-guard";
import { port } from "../../contracts/units";
import { createWait } from "../support/wait";
import { cluster } from "./support/cluster";
import { canUse, GuardedNode } from "./support/guarded-node";

const until = createWait({ ms: 60_000, everyMs: 200 });
const { env, server1 } = cluster();
/** Lies in Nomad's dynamic range. */
const SSH = 22_222;
const [{ content }] = portGuardFiles(env, { ...server1, ssh: { ...server1.ssh, port: port(SSH) } });

const at = (...ports: number[]): string[] => ports.map((it) => `${server1.address}:${it}`);
const OURS = [53, 3000, 4646, 5432, 8500, 9090, 20_000, 32_000];
const [OTHER, LATER] = [8080, 7777];
/** SSH and another service on the tailnet address, and the numbers of our ports on the LAN address. */
const UNTOUCHED = [...at(SSH, 22, OTHER), "192.0.2.11:3000", "192.0.2.11:20000"];
const CONTAINER = ["172.17.0.12:80", "fd00:172:17:0::12:80"];

for (const backend of ["nft", "iptables-nft", "iptables-legacy"] as const) {
  const isUsable = canUse(backend);
  (isUsable ? describe : describe.skip)(`${backend}${isUsable ? "" : " (skipped: it fails in a namespace)"}`, () => {
    let node: GuardedNode;
    let keeper: ReturnType<GuardedNode["start"]>;
    const flush = backend === "nft" ? "nft flush ruleset" : "iptables -t mangle -F";
    const list = backend === "nft" ? "nft list ruleset" : "iptables -t mangle -S";
    const untilListed = (text: string) => until(() => node.run("node", list).includes(text), `a rule has ${text}`);
    const expectClosedTo = (machine: string, targets: string[] = [...at(...OURS), ...CONTAINER]): void =>
      expect(node.reach(machine, [...UNTOUCHED, ...targets])).toEqual(UNTOUCHED);
    const expectOpenTo = (machine: string, targets: string[] = at(...OURS)): void =>
      expect(node.reach(machine, targets)).toEqual(targets);

    beforeAll(async () => {
      node = new GuardedNode(backend, content);
      await node.create();
      await node.connect("lan", "lan0", "192.0.2");
      await node.connect("lan-bridge", "br-lan", "198.51.100", true);
      // Any interface that holds the address is the tailnet's.
      await node.connect("tailnet", "tun7", "100.64.0");
      await node.connect("container", "docker0", "172.17.0", true);
      await node.listen("node", [...OURS, SSH, 22, OTHER, LATER]);
      await node.listen("container", [80]);
      await node.listen("lan", [80]);
      node.run(
        "node",
        backend === "nft"
          ? `nft 'table ip nat { chain docker { type nat hook prerouting priority -100; tcp dport 3210 dnat to 172.17.0.12:80; }; }'`
          : "iptables -t nat -A PREROUTING -p tcp --dport 3210 -j DNAT --to-destination 172.17.0.12:80",
      );
    });
    afterAll(() => node.destroy());

    test("without the guard, the LAN reaches every port and the container", () => {
      expectOpenTo("lan", [CONTAINER[1], CONTAINER[0], ...at(3210, ...OURS)]);
      expect(node.guard("check").status).toBe(1);
    });

    test("the LAN loses our ports, the published one and the container, and nothing else", () => {
      expect(node.guard("install").status).toBe(0);
      for (const machine of ["lan", "lan-bridge"]) expectClosedTo(machine, [...at(3210, ...OURS), ...CONTAINER]);
      expectOpenTo("tailnet", at(3210, ...OURS));
      for (const machine of ["node", "container"]) expectOpenTo(machine);
      expect(node.guard("check")).toMatchObject({ status: 0, stdout: expect.stringMatching(/^.+\n$/) });
    });

    test("datagrams are dropped too", async () => {
      node.run("lan", [53, 20_000, OTHER].map((it) => `echo >/dev/udp/${server1.address}/${it}`).join("\n"));
      await until(() => node.datagrams, "a datagram arrives");
      expect(node.datagrams).toBe(`udp ${OTHER}\n`);
    });

    test("a container receives the replies to its own connections", () => {
      expectOpenTo("container", ["192.0.2.12:80"]);
    });

    test("check fails after a flush, and the keeper restores the rules after each", async () => {
      node.run("node", flush);
      expect(node.guard("check").status).toBe(1);
      keeper = node.start("node", ["gvfx-port-guard", "keep"]);
      await until(() => node.guard("check").status === 0, "the keeper writes the rules");
      node.run("node", flush);
      await until(() => node.guard("check").status === 0, "the keeper restores the rules");
      expectClosedTo("lan");
    });

    test("a rule that is inserted before ours opens nothing", async () => {
      node.run(
        "node",
        backend === "nft"
          ? "nft insert rule inet gvfx-port-guard prerouting accept"
          : "iptables -t mangle -I PREROUTING -j ACCEPT",
      );
      await until(() => node.guard("check").status === 0, "the keeper restores the rules");
      expectClosedTo("lan");
    });

    test("later Docker networks are admitted, and a later port is guarded", async () => {
      node.write("containers", `port 80/tcp ${LATER}\nport 80/tcp 20001\n`);
      node.write("networks", "docker0\n\nmine\n");
      await node.connect("compose", "br-0123456789ab", "172.18.0", true);
      await node.connect("named", "mine", "172.19.0", true);
      await untilListed("mine");
      for (const machine of ["compose", "named", "tailnet"]) expectOpenTo(machine, at(LATER, ...OURS));
      expectClosedTo("lan-bridge", at(LATER, ...OURS));
    });

    test("the operator's own container keeps its direct route", async () => {
      node.write("containers", "foreign 172.17.0.12 fd00:172:17:0::12\n");
      node.run("node", "ip link add name veth1 type veth peer name veth2");
      await untilListed("172.17.0.12");
      await until(() => node.guard("check").status === 0, "the keeper has written both families");
      expectOpenTo("lan", CONTAINER);
    });

    test("a stopped keeper leaves the rules and fails the check, and remove deletes only its own", async () => {
      keeper.kill();
      await once(keeper, "exit");
      node.write("stopped.gvfx-port-guard", "");
      expect(node.guard("check")).toMatchObject({ status: 1, stdout: expect.stringContaining("not running") });
      expectClosedTo("lan", at(...OURS));
      expect(node.guard("remove").status).toBe(0);
      expect(node.run("node", list)).not.toContain("gvfx");
      if (backend !== "nft") expect(node.run("node", list)).toContain("-A PREROUTING -j ACCEPT");
    });

    test("install fails if no firewall program works", () => {
      for (const name of ["nft", "iptables-restore"]) node.write(name, "#!/bin/sh\nexit 1\n");
      expect(node.guard("install")).toMatchObject({ status: 1, stderr: expect.stringContaining("Fix:") });
    });
  });
}
