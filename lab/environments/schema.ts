/** Schema of the lab, whose machines are containers on a single Docker network. */
import * as z from "zod";
import { PINNED_IMAGES } from "../../contracts/versions";
import { IMAGE_ROLES, METRICS_IMAGES, RUNTIME_IMAGE, type ImageRole } from "../../contracts/images";
import { dnsLabel, portNumber, tailnetAddress, withExample } from "../../environments/schema/fields";

/** The only public host name that resolves in a lab. It points to the exchange double. */
export const LAB_PUBLIC_HOSTNAME = "outside.test";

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

const imageSourcesSchema = (example: string) =>
  z.strictObject({
    ...(Object.fromEntries(IMAGE_ROLES.map((role) => [role, image(example)])) as Record<
      ImageRole,
      ReturnType<typeof image>
    >),
    runtime: officialImage(RUNTIME_IMAGE),
    ...metricsImages,
  });

export const labSchema = z.strictObject({
  network: z.strictObject({
    /** Docker network name. */
    name: dnsLabel("gvfx-lab"),
    /** A /24 inside 100.64.0.0/10, or outside it if `lab.tailnet` is set. */
    subnet: withExample(z.cidrv4().endsWith(".0/24", "must be a network of 256 addresses"), "100.127.0.0/24"),
  }),
  images: z.strictObject({
    /** Image of the nodes. */
    node: image("gvfx-lab/node:lab"),
    /** Image of the legacy host. */
    legacy: image("gvfx-lab/legacy:lab"),
    /** Image of the exchange double. */
    exchange: image("gvfx-lab/exchange:lab"),
    /** Consul server image. */
    consul: image(PINNED_IMAGES.consul),
    /** OpenBao image, used as Vault. */
    openbao: image("openbao/openbao:2.7.2"),
    /** Registry image. */
    registry: image("registry:3"),
  }),
  /** Runs a real tailnet with headscale. If omitted, the Docker network replaces it and no policy is enforced. */
  tailnet: z
    .strictObject({
      /** headscale image. */
      control: image("gvfx-lab/control:lab"),
      /** Tailscale sidecar image, which connects the lab's single-process containers to the tailnet. */
      member: image(PINNED_IMAGES.tailscale),
      /** Address of the operator's device, which forwards the published ports. */
      operator: tailnetAddress("100.127.0.81"),
      /** Tailnet address of a guest device, which belongs to neither an operator nor a user of the app. */
      guest: tailnetAddress("100.127.0.82"),
      /** Address of an existing exit node. */
      exit: tailnetAddress("100.127.0.14"),
    })
    .optional(),
  /** Starts the machines with Consul and Nomad already running. If omitted, they start blank. */
  existing: z
    .strictObject({
      /** Address of an extra Nomad client. */
      client: tailnetAddress("100.127.0.15"),
      /** Address of the test double that simulates HashiCorp's release download site. */
      releases: tailnetAddress("100.127.0.42"),
    })
    .optional(),
  /** Image pushed to the lab registry for `<key>`. */
  sources: imageSourcesSchema("postgres:17-bookworm"),
  exchange: z.strictObject({
    /** Address of the test doubles that simulate the exchange and the alert receiver. */
    tailnetAddress: tailnetAddress("100.127.0.51"),
    /** Port of the exchange double. */
    port: portNumber(8080),
    /** Port of the alert receiver double. */
    alertsPort: portNumber(8081),
    /**
     * Simulated public IP address of the exchange's test double, routed inside the lab. If omitted, it has only a
     * tailnet address.
     */
    publicAddress: withExample(z.ipv4(), "203.0.113.51").optional(),
  }),
  device: z.strictObject({
    /** Address of a simulated user device. */
    tailnetAddress: tailnetAddress("100.127.0.71"),
  }),
  /**
   * SSH port of the legacy host when it shares a node's address.
   * @default 22
   */
  legacySshPort: portNumber(2222).optional(),
  /** Ports published on 127.0.0.1 for the operator. */
  published: z.array(
    z.strictObject({
      /** Machine name. */
      machine: dnsLabel("server-1"),
      /** Port on the lab machine. */
      port: portNumber(4646),
      /** Port on 127.0.0.1. */
      on: portNumber(14_646),
    }),
  ),
});

/** The `lab` section of an environment. */
export type Lab = z.output<typeof labSchema>;
