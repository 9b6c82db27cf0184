/** The lab: machines that are containers on one network of one Docker engine. */
import * as z from "zod";
import { IMAGE_ROLES, METRICS_IMAGES, type ImageRole } from "../../contracts/images";
import { byContainer } from "../../contracts/services";
import { label, portNumber, tailnetAddress, withExample } from "./fields";

/** The one name outside the tailnet that resolves in a lab. It leads to the exchange's double. */
export const OUTSIDE_NAME = "outside.test";

const image = (example: string) =>
  withExample(
    z.string().regex(/^[a-z0-9.-]+(:\d+)?(\/[a-z0-9._-]+)*:[A-Za-z0-9._-]+$/, "must be an image with a tag"),
    example,
  );

const officialImage = ({ image: name, tag }: { readonly image: string; readonly tag: string }) =>
  image(`${name}:${tag}`).prefault(`${name}:${tag}`);
const metricsImages = {
  prometheus: officialImage(METRICS_IMAGES.prometheus),
  postgresExporter: officialImage(METRICS_IMAGES.postgresExporter),
};

const sources = (example: string) =>
  z.strictObject({
    ...(Object.fromEntries(IMAGE_ROLES.map((role) => [role, image(example)])) as Record<
      ImageRole,
      ReturnType<typeof image>
    >),
    ...metricsImages,
    ...byContainer((container) => officialImage(container)),
  });

export const labSchema = z.strictObject({
  network: z.strictObject({
    name: label("gvfx-lab"),
    /** Inside 100.64.0.0/10 when the network stands for a tailnet. Outside it when the lab has its own tailnet: there tailscaled drops nothing. */
    subnet: withExample(z.cidrv4().endsWith(".0/24", "must be a network of 256 addresses"), "100.127.0.0/24"),
  }),
  /** What the machines run. The first three are built from lab/. */
  images: z.strictObject({
    node: image("gvfx-lab/node:lab"),
    legacy: image("gvfx-lab/legacy:lab"),
    exchange: image("gvfx-lab/exchange:lab"),
    consul: image("hashicorp/consul:1.21.4"),
    openbao: image("openbao/openbao:2.7.2"),
    registry: image("registry:3"),
  }),
  /** The lab's own tailnet. Left out: the container network stands for it, and nothing is denied. */
  tailnet: z
    .strictObject({
      /** headscale, and what it lacks for a lab. */
      control: image("gvfx-lab/control:lab"),
      /** Joins the tailnet for machines that run one program and no system. */
      member: image("tailscale/tailscale:stable"),
      /** Address of the operator's device, through which this machine reaches the published ports. */
      operator: tailnetAddress("100.127.0.81"),
      /** Address of a guest's device: on the tailnet, but neither an operator's nor a user's. */
      guest: tailnetAddress("100.127.0.82"),
      /** Address of an exit node that the tailnet had before the platform. */
      exit: tailnetAddress("100.127.0.14"),
    })
    .optional(),
  /** Machines that already run Consul and Nomad, with nothing of the platform on them. Left out: the nodes are blank. */
  existing: z
    .strictObject({
      /** Address of another Nomad client of that cluster. */
      client: tailnetAddress("100.127.0.15"),
      /** Address of the double of HashiCorp's release site. */
      releases: tailnetAddress("100.127.0.42"),
    })
    .optional(),
  /** For each of the platform's images, the image that is copied to the lab's registry. */
  sources: sources("postgres:17-bookworm"),
  /** The doubles of the exchange and of the receiver of alerts. */
  exchange: z.strictObject({
    tailnetAddress: tailnetAddress("100.127.0.51"),
    port: portNumber(8080),
    alertsPort: portNumber(8081),
    /** Its public address, which the lab's machines reach by a route. Left out: it has none. */
    publicAddress: withExample(z.ipv4(), "203.0.113.51").optional(),
  }),
  /** A container that stands for a user's device. */
  device: z.strictObject({ tailnetAddress: tailnetAddress("100.127.0.71") }),
  /** Port of the legacy host's SSH server when it shares a node's address (legacy.host.node). @default 22 */
  legacySshPort: portNumber(2222).optional(),
  /** Ports published on 127.0.0.1, and nowhere else: the operator's way in. */
  published: z.array(z.strictObject({ machine: label("server-1"), port: portNumber(4646), on: portNumber(14_646) })),
});
