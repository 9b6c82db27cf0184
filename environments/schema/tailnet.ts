/** The operator's tailnet, and the platform's tags and groups in it. */
import * as z from "zod";
import { label, nonEmpty, url, withExample } from "./fields";

const tag = (example: string): z.ZodString => withExample(z.string().regex(/^tag:[a-z0-9-]+$/), example);

/** An email address, or the login of a GitHub or passkey account; headscale's users may have no domain. */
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
    enabled: z.literal(true),
    /** As the admin console shows it; "-" with your own control server. */
    name: nonEmpty("example.com"),
    /** Address of your own control server (headscale); left out for Tailscale's service. */
    controlServer: url("https://headscale.example.com").optional(),
    /** Prefix of every tag that this environment owns; another environment on the tailnet needs another. */
    tagPrefix: label("gvfx"),
    /** Users of the app. They reach the frontend and the API, nothing else. */
    userGroup: withExample(
      z.string().regex(/^(group:[a-z0-9-]+|autogroup:member)$/, "must be a group"),
      "group:gvfx-users",
    ),
    userGroupMembers: z.array(user("user@example.com")),
    /** Operators. They reach SSH, Nomad, Vault and Consul. */
    operatorGroup: withExample(z.string().regex(/^group:[a-z0-9-]+$/, "must be a group"), "group:gvfx-operators"),
    operators: z.array(user("operator@example.com")).min(1),
    /** Tag of an existing exit node for the worker's traffic to exchanges; left out when nodes use their own way out. */
    exitNodeTag: tag("tag:exit-frankfurt").optional(),
    /** Tag that the OAuth client of the Tailscale provider carries, so it may apply our tags and create keys for them; left out when the provider uses an administrator's API key. */
    oauthClientTag: tag("tag:automation").optional(),
    /** Tag of the ephemeral nodes that plan pull requests (docs/guides/review.md). They reach Nomad's API, and nothing else. Left out when there are none. */
    reviewTag: tag("tag:review").optional(),
    /** Tag of the Consul servers. Left out: the policy names them by address. */
    consulTag: tag("tag:consul").optional(),
    /** Tag of the Vault servers. Left out: the policy names them by address. */
    vaultTag: tag("tag:vault").optional(),
    /** Names for the platform's tags, which your policy may already define and use. Left out: each is derived from `tagPrefix`. */
    tags: z
      .strictObject({
        /** All three nodes. */
        server: tag("tag:nomad-server"),
        /** The two nodes that run jobs. */
        client: tag("tag:nomad-client"),
        /** The nodes that serve the app. */
        app: tag("tag:gvfx-app"),
        /** The data node. */
        db: tag("tag:gvfx-db"),
      })
      .refine(
        ({ server, client, app, db }) => new Set([server, app, db]).size === 3 && ![server, db].includes(client),
        "must name different tags (only client and app may be the same): one role would get the access of another",
      )
      .optional(),
    /** How the policy names the legacy host: "tag", or "user" for a laptop that keeps its owner's identity. Left out: "tag". */
    legacyIdentity: z.enum(["tag", "user"]).optional(),
  }),
  z.strictObject({
    enabled: z.literal(false),
    reason: nonEmpty("the lab's network is a container network in the same range"),
  }),
]);
