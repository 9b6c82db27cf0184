import { clusterNodes, rolloutOrder } from "../../constructs/cluster/node";
import { cluster, environment, existing, WITNESS_KEY } from "./support/cluster";

test("the cluster has three voters, two app nodes and the witness, each with its SSH address", () => {
  const { all } = cluster(
    existing((input) => {
      input.nodes[1].ssh.host = "127.0.0.1";
      input.nodes[1].ssh.port = 2202;
    }),
  );
  expect(
    all.map(({ name, role, address, ssh }) => [name, role, address, `${ssh.user}@${ssh.host}:${ssh.port}`]),
  ).toEqual([
    ["server-1", "app", "100.64.0.11", "deploy@100.64.0.11:22"],
    ["server-2", "app", "100.64.0.12", "deploy@127.0.0.1:2202"],
    ["witness", "witness", "100.64.0.13", "root@100.64.0.13:22"],
  ]);
});

test("if the environment omits the witness's address and SSH host key, those of the machine created at Vultr are used", () => {
  const witness = clusterNodes(environment(), { address: "${made.address}", hostKey: WITNESS_KEY })[2];
  expect(witness).toMatchObject({ address: "${made.address}", ssh: { host: "${made.address}", hostKey: WITNESS_KEY } });
});

test("refuses a witness that is neither created nor configured: two servers lose quorum when one fails", () => {
  expect(() => clusterNodes(environment())).toThrow(/"witness"/);
});

test("the rollout updates the witness node first and the data node last, whichever app node is the data node", () => {
  const order = (node: string) =>
    rolloutOrder(
      cluster(
        existing((input) => {
          input.dataPlane.node = node;
        }),
      ).all,
    ).map(({ name }) => name);
  expect(order("server-1")).toEqual(["witness", "server-2", "server-1"]);
  expect(order("server-2")).toEqual(["witness", "server-1", "server-2"]);
});
