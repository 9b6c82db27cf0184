/** Checks that the port guard's list has every port that the platform opens on a node. */
import { consulAgentConfig } from "../../constructs/cluster/consul-agent";
import { nomadAgentConfig } from "../../constructs/cluster/nomad-agent";
import { listGuardedPorts } from "../../constructs/cluster/port-guard";
import { JOB_BUILDERS } from "../../constructs/jobs/catalog";
import { pinned } from "../jobs/support/example-environment";
import { cluster, existing } from "./support/cluster";

const { env, all, server1, witness } = cluster(existing((input) => void (input.ports.postgres = 15_432)));
const isGuarded = (port: number, node: (typeof all)[number] = server1): boolean =>
  listGuardedPorts(env, node).some(({ proto, low, high }) => proto === "tcp" && low <= port && port <= high);

test("every static port of a job is guarded on the app nodes, and not on the witness", () => {
  const ports = Object.values(JOB_BUILDERS).flatMap((build) =>
    build(env, pinned).group.ports.flatMap((it) => it.static ?? []),
  );
  expect(ports).toContain(15_432);
  expect(ports.filter((port) => !isGuarded(port) || isGuarded(port, witness))).toEqual([]);
});

test.each(all)("the agents of $name listen only on loopback and on guarded ports of the tailnet address", (node) => {
  const [consul, nomad] = [consulAgentConfig(env, node), nomadAgentConfig(env, node, all)];
  const addresses = [consul, nomad].flatMap((it) => [it.bind_addr, ...Object.values(it.addresses as object)]);
  expect(new Set(addresses.join(" ").split(" "))).toEqual(new Set([node.address, "127.0.0.1"]));
  expect(nomad.ports).toBeUndefined();
  const ports = [...Object.values(consul.ports as Record<string, number>), 4646, 4647, 4648];
  expect(ports.filter((port) => port > 0 && !isGuarded(port, node))).toEqual([]);
});
