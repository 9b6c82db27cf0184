/** Adds the section `lab` to the environment's schema, with its rules. */
import { isTailnetAddress } from "../../contracts/ip-range";
import type { Sandbox } from "../../environments/sandbox";
import type { Environment } from "../../environments/schema";
import type { ValidationFinding } from "../../environments/schema/finding";
import { labSchema } from "../environments/schema";

export const sections = {
  /** Creates the machines as local containers. Omit it for real machines. */
  lab: labSchema.optional(),
};

declare module "../../environments/schema" {
  interface AddOnSections {
    lab: typeof sections.lab;
  }
}

export const sandbox: Sandbox = {
  name: "lab",
  checks: [{ needs: ["protect", "vultr", "tailnet", "lab"], check: validateLab }],
  // The load tests write to a route that exists only in the API's test double.
  apiWrites: [{ method: "POST", path: "/lab/echo" }],
  listFrontendHosts: ({ lab, nodes, ports }) =>
    (lab?.published ?? [])
      .filter(({ machine, port }) => port === ports.frontend && nodes.some(({ name }) => name === machine))
      .flatMap(({ on }) => [`127.0.0.1:${on}`, `localhost:${on}`]),
};

function validateLab({ protect, vultr, tailnet, lab }: Environment): ValidationFinding[] {
  if (!lab) return [];
  const reportMustBeFalse = (path: string, message: string) => [{ path, message, example: false }];
  return [
    ...(protect
      ? reportMustBeFalse(
          "protect",
          "is true in a lab: `gvfx lab down` could not destroy its resources; set it to false",
        )
      : []),
    ...(vultr.enabled
      ? reportMustBeFalse(
          "vultr.enabled",
          "is true in a lab, whose witness is a container; set it to false, with the reason",
        )
      : []),
    ...(tailnet.enabled && !lab.tailnet
      ? reportMustBeFalse(
          "tailnet.enabled",
          "is true in a lab, which uses a Docker network; set it to false, with the reason, or give the lab a tailnet (lab.tailnet)",
        )
      : []),
    ...(isTailnetAddress(lab.network.subnet) === (lab.tailnet === undefined)
      ? []
      : [
          {
            path: "lab.network.subnet",
            message: lab.tailnet
              ? "is inside 100.64.0.0/10, which the lab's tailnet uses: tailscaled drops that range on any other network"
              : "must be inside 100.64.0.0/10, so every rule about tailnet addresses holds",
            example: lab.tailnet ? "198.18.127.0/24" : "100.127.0.0/24",
          },
        ]),
  ];
}
