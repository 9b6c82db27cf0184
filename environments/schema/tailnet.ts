/** The operator's tailnet, and the platform's tags and groups in it. */
import * as z from "zod";
import { dnsLabel, nonEmpty, url, withExample } from "./fields";

const tag = (example: string): z.ZodString => withExample(z.string().regex(/^tag:[a-z0-9-]+$/), example);

/**
 * Returns the schema of a tailnet login: an email address, or a GitHub or passkey account. A headscale login may have
 * no domain.
 */
const user = (example: string): z.ZodString =>
  withExample(
    z
      .string()
      .refine(
        (login) => z.email().safeParse(login).success || /^[\w.+-]+@(github|passkey)?$/.test(login),
        "must be a login as the admin console shows it: an email address, name@github or name@passkey (headscale: name@)",
      ),
    example,
  );

export const tailnetSchema = z.discriminatedUnion("enabled", [
  z.strictObject({
    /** Manages the platform's tags, access rules and DNS. */
    enabled: z.literal(true),
    /**
     * Tailnet name, as in the admin console. `"-"` selects the tailnet that your credentials belong to, also on
     * headscale.
     */
    name: nonEmpty("example.com"),
    /** URL of your headscale server. If omitted, Tailscale's control plane. */
    controlServer: url("https://headscale.example.com").optional(),
    /** Prefix of this environment's tags and default groups. Must be unique on the tailnet. */
    tagPrefix: dnsLabel("gvfx"),
    /** Group of the app's users, who reach only the frontend and the API. */
    userGroup: withExample(
      z.string().regex(/^(group:[a-z0-9-]+|autogroup:member)$/, "must be a group"),
      "group:gvfx-users",
    ),
    /** Logins in `userGroup`. If empty, the platform does not define the group. */
    userGroupMembers: z.array(user("user@example.com")),
    /** Group of the operators, who reach SSH, Nomad, Consul and Vault. */
    operatorGroup: withExample(z.string().regex(/^group:[a-z0-9-]+$/, "must be a group"), "group:gvfx-operators"),
    /** Logins in `operatorGroup`. */
    operators: z.array(user("operator@example.com")).min(1),
    /** Tag of existing exit nodes. Omit it unless `egress.exitNodes` lists an address. */
    exitNodeTag: tag("tag:exit-frankfurt").optional(),
    /**
     * Tag of your OAuth client, which applies the platform's tags and creates keys. Omit it if you use an
     * administrator's API key.
     */
    oauthClientTag: tag("tag:automation").optional(),
    /**
     * Tag of the ephemeral nodes that plan pull requests (docs/guides/review.md). They reach only Nomad's API. If
     * omitted, none.
     */
    reviewTag: tag("tag:review").optional(),
    /** Tag of the Consul servers. If omitted, their addresses. */
    consulTag: tag("tag:consul").optional(),
    /** Tag of the Vault servers. If omitted, their addresses. */
    vaultTag: tag("tag:vault").optional(),
    /** Tag names, which your policy may already define. If omitted, they derive from `tagPrefix`. */
    tags: z
      .strictObject({
        /** Tag of all three nodes. */
        server: tag("tag:nomad-server"),
        /** Tag of the two nodes that run jobs. */
        client: tag("tag:nomad-client"),
        /** Tag of the nodes that serve the app. */
        app: tag("tag:gvfx-app"),
        /** Tag of the data node. */
        db: tag("tag:gvfx-db"),
      })
      .refine(
        ({ server, client, app, db }) => new Set([server, app, db]).size === 3 && ![server, db].includes(client),
        "must name different tags (only client and app may be the same): one role would get the access of another",
      )
      .optional(),
    /**
     * How the policy identifies the legacy host. Use `"user"` for a laptop that keeps its owner's identity.
     * @default "tag"
     */
    legacyIdentity: z.enum(["tag", "user"]).optional(),
  }),
  z.strictObject({
    enabled: z.literal(false),
    /** Why the tailnet is not managed. */
    reason: nonEmpty("the machines share a container network in the same range"),
  }),
]);
