/** Nomad's ACL tokens. */
import { z } from "zod";
import { requireJson, requireStatus200, type HttpResponse } from "../http";
import { NomadApi } from "./api";

const selfSchema = z.object({ AccessorID: z.string(), Type: z.string() });
const tokensSchema = z.array(selfSchema.extend({ Name: z.string() }));
/** The name that Nomad gives to the token created by an ACL bootstrap (nomad/acl_endpoint.go). */
const BOOTSTRAP_TOKEN_NAME = "Bootstrap Token";

export class NomadAclClient extends NomadApi {
  async hasManagementToken(): Promise<boolean> {
    const response = await this.send("/v1/acl/token/self");
    return response.status !== 403 && selfSchema.parse(requireJson(response, "Nomad's token")).Type === "management";
  }

  /**
   * Bootstraps the ACL system. With status 200, the body is a new management token; otherwise it contains the index
   * needed to reset an earlier bootstrap.
   */
  bootstrap(): Promise<HttpResponse> {
    return this.send("/v1/acl/bootstrap", { method: "POST", body: {} });
  }

  /** Deletes every bootstrap token except this client's. @returns how many were deleted */
  async deleteOtherBootstrapTokens(): Promise<number> {
    const own = selfSchema.parse(requireJson(await this.send("/v1/acl/token/self"), "Nomad's token")).AccessorID;
    const others = tokensSchema
      .parse(requireJson(await this.send("/v1/acl/tokens"), "Nomad's tokens"))
      .filter(
        ({ AccessorID, Name, Type }) => Type === "management" && Name === BOOTSTRAP_TOKEN_NAME && AccessorID !== own,
      );
    for (const { AccessorID: id } of others)
      requireStatus200(
        await this.send(`/v1/acl/token/${id}`, { method: "DELETE" }),
        `removing the management token ${id}`,
      );
    return others.length;
  }
}
