/** Implements the cluster operations of a management token rotation, through Nomad's API and SSH to the app nodes. */
import { quoteShellWord } from "../../../contracts/shell";
import { omitCredentialVariables } from "../../systems/credentials";
import type { Connection } from "../../systems/connection";
import type { NomadEndpoint } from "../../systems/nomad/api";
import { NomadOperatorClient } from "../../systems/nomad/operator";
import { runScript } from "../../systems/ssh";
import type { TerraformDeployOperations } from "../../systems/terraform/terraform";
import type { AclBootstrapClient } from "./management-token";
import { NomadAclClient } from "../../systems/nomad/acl";

/**
 * Creates the client that resets Nomad's ACL bootstrap.
 * @param deployer supplies Nomad's CA certificate from the foundation stack's outputs
 */
export function createAclBootstrapClient(
  { env, machine, variables }: Connection,
  deployer: TerraformDeployOperations,
): AclBootstrapClient {
  const endpoint = async (token: string): Promise<NomadEndpoint> => ({
    addresses: [env.nomad.address],
    namespace: env.nomad.namespace,
    token,
    transport: { ca: (await deployer.outputs("foundation"))["nomad-ca"] },
  });
  const file = `${env.nomad.dataDir}/server/acl-bootstrap-reset`;
  const onNode = (node: string, script: string) =>
    runScript(machine(node), script, { variables: omitCredentialVariables(variables) });
  const appNodes = env.nodes.map(({ name }) => name);
  return {
    isManagementToken: async (token) => new NomadAclClient(await endpoint(token)).hasManagementToken(),
    async resetIndex() {
      const { status, text } = await new NomadAclClient(await endpoint("")).bootstrap();
      // This bootstrap request is expected to fail and reveal the reset index. A 200 response means that it created a
      // management token instead, so do not print the body, which contains the token. The rotation's last step deletes
      // that token.
      if (status === 200)
        throw new Error(
          "Nomad's ACL bootstrap was open to anyone who can reach its API, " +
            "because an earlier rotation was killed. This command's check therefore created a management token, which was not stored. " +
            "Fix: run the same command again, which first disables further bootstrapping and deletes that token at the end",
        );
      const index = /reset index: (\d+)/.exec(text)?.[1];
      if (index === undefined)
        throw new Error(
          `Nomad did not report its ACL bootstrap reset index (it responded: ${text.trim().slice(0, 120)}); check that it has a leader: gvfx doctor`,
        );
      return Number(index);
    },
    async open(index, token) {
      // Move Nomad's leadership to an app node if necessary. The ACL bootstrap reset file must be written on the leader
      // over SSH, and the environment has no SSH login for the third server (the witness).
      const nomad = new NomadOperatorClient(await endpoint(token));
      const servers = await nomad.servers();
      if (!appNodes.includes(servers.find(({ leader }) => leader)?.name ?? "")) {
        const next = servers.find(({ name }) => appNodes.includes(name));
        if (!next)
          throw new Error(
            "none of the Nomad servers is an app node with SSH access, so the ACL bootstrap cannot be reset on the leader; nothing was done",
          );
        await nomad.transferLeadership(next.id);
      }
      // Write the ACL bootstrap reset file on both app nodes, because Nomad's leadership may move before the deploy.
      for (const node of appNodes) await onNode(node, `umask 077; printf %s ${index} >${quoteShellWord(file)}`);
    },
    async close() {
      const left = (
        await Promise.allSettled(appNodes.map((node) => onNode(node, `rm -f ${quoteShellWord(file)}`)))
      ).flatMap(({ status }, index) => (status === "rejected" ? [appNodes[index]] : []));
      if (left.length > 0)
        throw new Error(
          `${file} could not be removed on ${left.join(", ")}: ` +
            `while its reset index is current, anyone who can reach Nomad's API can create a management token; ` +
            `remove it manually, as root`,
        );
    },
    deleteOtherTokens: async (token) => new NomadAclClient(await endpoint(token)).deleteOtherBootstrapTokens(),
  };
}
