/** Schema of the `services` section, which declares the operator's own long-running services: docs/guides/extend.md. */
import * as z from "zod";
import { APP_IMAGE_ROLES, IMAGE_NAME_PATTERN } from "../../contracts/images";
import { count, dnsLabel, nonEmpty, portNumber, size, withExample } from "./fields";

const containerPath = withExample(z.string().regex(/^\/./, "must be an absolute path in the container"), "/data");

/** Other programs than the app also read names such as `discovery.type`. */
const settingName = z.string().regex(/^[A-Za-z][\w.]*$/, "must be the name of an environment variable");
const secretEntry = z
  .string()
  .regex(/^([A-Za-z]\w*:)?[A-Z][A-Z0-9_]*$/, "must be a name in upper case, or VARIABLE:NAME");

const serviceSchema = z.strictObject({
  /** Image, with a tag or digest. `gvfx images resolve` pins the tag. If omitted, `appImage` applies. */
  image: withExample(
    z.string().regex(IMAGE_NAME_PATTERN, "must be an image name in lower case, with a tag or digest"),
    "redis:8",
  ).optional(),
  /** The app image to run instead of `image`. Each release updates the service. If omitted, `image` applies. */
  appImage: withExample(z.enum(APP_IMAGE_ROLES), "backend").optional(),
  /** Program and arguments, passed to the image's entrypoint without a shell. If omitted, the image's own. */
  command: withExample(z.array(z.string()).min(1), ["redis-server", "--appendonly", "yes"]).optional(),
  /** TCP port in the container. If omitted, the service has no Consul name. */
  port: portNumber(6379).optional(),
  /** Tailnet port. If omitted, `port`. */
  hostPort: portNumber(16379).optional(),
  /** Who may connect, besides the platform's nodes and their jobs. If omitted, nobody. */
  reachableBy: withExample(z.array(z.enum(["operators", "users"])), ["operators"]).optional(),
  /**
   * Container path that persists on the data node and is backed up. `{ path, backup: false, reason }` leaves it out of
   * the backups. If omitted, none.
   */
  volume: withExample(
    z.union(
      [
        containerPath,
        z.strictObject({ path: containerPath, backup: z.literal(false), reason: nonEmpty("only a cache") }),
      ],
      { error: "must be an absolute path in the container, or { path, backup: false, reason }" },
    ),
    "/data",
  ).optional(),
  /**
   * The app's secrets or new ones, passed as environment variables. `VARIABLE:NAME` passes the secret `NAME` as
   * `VARIABLE`. If omitted, none.
   */
  secrets: withExample(z.array(secretEntry), ["REDIS_PASSWORD"]).optional(),
  /** Plain environment variables. If omitted, none. */
  settings: withExample(z.record(settingName, z.string()), { LOG_LEVEL: "debug" }).optional(),
  /** Number of allocations. */
  replicas: count(1).prefault(1),
  /** CPU reservation, in MHz. */
  cpuMhz: count(100).prefault(100),
  /** Memory reservation and limit. */
  memory: size("256MiB").prefault("256MiB"),
  /** HTTP path that returns 2xx while the service is healthy. If omitted, the port must accept connections. */
  health: withExample(z.string().regex(/^\/\S*$/, "must be an HTTP path, such as /health"), "/health").optional(),
});
export type DeclaredService = z.output<typeof serviceSchema>;

export const servicesSchema = withExample(z.record(dnsLabel("redis"), serviceSchema), {
  redis: { image: "redis:8", port: 6379, volume: "/data" },
});
