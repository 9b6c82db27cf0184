/** The access drill's LAN neighbour, for one port of the lab's app nodes. */
import { attemptNeighbourConnections, listNodesOverSsh } from "../../../scripts/drill/access/neighbour";
import { connect } from "../../../scripts/systems/connect";
import { environment } from "./lab-fixture";

/** Asserts that each app node reaches its frontend port, and that a neighbour with a route to the node does not. */
export async function expectFrontendClosedToLan(): Promise<void> {
  const port = environment.ports.frontend;
  const results = await attemptNeighbourConnections(environment, listNodesOverSsh(connect(environment)), { port });
  for (const { name, tailnetAddress } of environment.nodes)
    expect(results).toContainEqual({
      node: name,
      verdict: "pass",
      open: [],
      closed: expect.arrayContaining([`${tailnetAddress}:${port}`]),
    });
}
