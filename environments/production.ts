/**
 * An example of production: three existing machines that run the Consul servers, no Vault, and a Mac as the legacy
 * host.
 * Run `gvfx init`, which writes gvfx.production.ts for your machines; that file then replaces this one. Or replace
 * every address, name and key here.
 * Fields that are left out have defaults: docs/reference/environment.md.
 */
import type { EnvironmentFile } from "./schema";

const environment: EnvironmentFile = {
  name: "production",
  // Copy each checksum from that version's SHA256SUMS file. Consul must not be newer than your Consul servers.
  versions: {
    nomad: { version: "2.1.1", sha256: "0".repeat(64) },
    consul: { version: "2.1.1", sha256: "0".repeat(64) },
  },
  // The first node holds the data.
  nodes: [
    {
      name: "server-1",
      tailnetName: "server-1.example-tailnet.ts.net",
      tailnetAddress: "100.64.0.11",
      ssh: {
        user: "deploy",
        hostKey:
          "ecdsa-sha2-nistp256 AAAAE2VjZHNhLXNoYTItbmlzdHAyNTYAAAAIbmlzdHAyNTYAAABBBDs1vxozWQj1xFoJ/gwe2FX+VYGfEgpj4iCbbO2h/pCYfFY2hiVYyIpWVFMzv9MkvVawV8bGK0UX/5v1Mym8Aiw=",
      },
    },
    {
      name: "server-2",
      tailnetName: "server-2.example-tailnet.ts.net",
      tailnetAddress: "100.64.0.12",
      ssh: {
        user: "deploy",
        hostKey:
          "ecdsa-sha2-nistp256 AAAAE2VjZHNhLXNoYTItbmlzdHAyNTYAAAAIbmlzdHAyNTYAAABBBM6zdsZIPt7Dz4LhyuAXInNeyAtdgOwYyzEJ949N4wtXViqu3QZ+kr+5jENitxxkzPR5FGgw0B9JtZIAP29J1+I=",
      },
    },
  ],
  witness: {
    name: "witness",
    tailnetName: "witness.example-tailnet.ts.net",
    tailnetAddress: "100.64.0.13",
    ssh: {
      user: "deploy",
      hostKey:
        "ecdsa-sha2-nistp256 AAAAE2VjZHNhLXNoYTItbmlzdHAyNTYAAAAIbmlzdHAyNTYAAABBBJ4YprtmFNgnTUYVhcEZ8yfBvaE1iK6IaBbXfed61gtsL6hKL+ddFAd0YiMDVTwnz2mJDpZ/Z9DkbT0u2dsHuZA=",
    },
  },
  // If you use a Tailscale OAuth client instead of an API key, set oauthClientTag to the client's tag.
  tailnet: {
    userGroupMembers: ["trader@example.com"],
    operators: ["operator@example.com"],
    tags: { server: "tag:nomad-server", client: "tag:nomad-client", app: "tag:gvfx-app", db: "tag:gvfx-db" },
    legacyIdentity: "user",
  },
  consul: { servers: ["100.64.0.11", "100.64.0.12", "100.64.0.13"] },
  // If Nomad already runs on the machines, let the platform take over that cluster by adding `nomad: { adopt: {
  // clients: [] } }`.
  images: { registry: { host: "registry.example.com" } },
  metrics: {},
  dataPlane: {
    backup: { s3: { repository: "s3:https://s3.example.com/gvfx-backups/production", region: "eu-central-1" } },
  },
  alerts: {
    destination: { secret: "ALERT_URL" },
    deadManUrl: { secret: "DEAD_MAN_URL" },
  },
  legacy: {
    host: {
      tailnetAddress: "100.64.0.31",
      ssh: {
        user: "trader",
        hostKey: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIBq5pC8mR1vX0aWd7zYk3sT6uHf2nLe9oGj4iVr1bQxM",
      },
    },
    checkout: "/Users/trader/tv-goldviewfx",
  },
  dataMove: {
    app: {
      from: "repository",
      repository: "git@git.example.com:trading/tv-goldviewfx.git",
      revision: "16f2e8d2b00e7963fdeb675e231c44c0663cb754",
    },
    timescale: { host: "127.0.0.1", database: "goldviewfx" },
  },
};

export default environment;
