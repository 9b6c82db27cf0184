/**
 * Two example environments on one tailnet, with Vault, separate Consul servers and a third Nomad server (witness) on
 * Vultr. The docs and the tests build on this file, so editing production.ts or staging.ts affects none of
 * them. Its exports include every default, so that other files can extend them with an object spread.
 */
import { AGENT_PROGRAMS } from "../contracts/versions";
import type { EnvironmentInput } from "./schema";
import { legacyCommands } from "./schema/legacy-commands";
import { withDefaults } from "./with-defaults";

/** Public certificate of the CA that signed the Consul servers' certificates. A copy of `consul.caFile`. */
const CONSUL_CA_PEM = `-----BEGIN CERTIFICATE-----
MIIBpjCCAU2gAwIBAgIUCgeyanA2KemZ9BngcT73EOpUfvwwCgYIKoZIzj0EAwIw
KTEnMCUGA1UEAwweQ29uc3VsIEFnZW50IENBIG9mIHRoZSBleGFtcGxlMB4XDTI2
MTEyNTIzMDgzM1oXDTM2MTEyMjIzMDgzM1owKTEnMCUGA1UEAwweQ29uc3VsIEFn
ZW50IENBIG9mIHRoZSBleGFtcGxlMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE
ULKSd7gABEPTeTYciLDbSRuft9php0JAv4FsKuHRBtk4yRCkFssUHc/xaccGT4+U
QJ1dJPk0/pQs05L64+/fl6NTMFEwHQYDVR0OBBYEFPzzO4GCIbLzxHGZVZEGaHDQ
lHHLMB8GA1UdIwQYMBaAFPzzO4GCIbLzxHGZVZEGaHDQlHHLMA8GA1UdEwEB/wQF
MAMBAf8wCgYIKoZIzj0EAwIDRwAwRAIgSBQUGJTwyA06yCWllFCYHDLCs83SlW9x
oTQS69RdzkUCIHH/rGlX7n+dx+L3OzJ+/MxOYoQliBsbFzrLk4QRRtli
-----END CERTIFICATE-----
`;

export type InputWithVault = EnvironmentInput & { vault: NonNullable<EnvironmentInput["vault"]> };

export const production = withDefaults({
  name: "production",
  versions: { nomad: { sha256: "0".repeat(64) }, consul: { sha256: "0".repeat(64) } },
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
  witness: { ssh: { user: "root" } },
  vultr: {
    enabled: true,
    region: "fra",
    sshAuthorizedKeys: ["ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIFZ1WlR0c8o1b7dAqFqJ0mJxqS4wVt3nTn1y8yB2r5fT operator"],
  },
  tailnet: {
    name: "example.com",
    userGroupMembers: ["trader@example.com"],
    operators: ["operator@example.com"],
    consulTag: "tag:consul",
    vaultTag: "tag:vault",
  },
  // Use a rotation file and a CA file that never exist, so that the files an operator commits for production cannot
  // affect the example.
  nomad: { rotationFile: "environments/example.rotation.json", caFile: "environments/example.ca.pem" },
  lease: { fallback: { ca: { pem: CONSUL_CA_PEM } } },
  consul: { address: "https://100.64.0.21:8501", servers: ["100.64.0.21", "100.64.0.22", "100.64.0.23"] },
  vault: { address: "https://100.64.0.21:8200", servers: ["100.64.0.21"], caFile: "/etc/nomad.d/vault-ca.pem" },
  images: { registry: { host: "registry.example.com" } },
  metrics: {},
  dataPlane: {
    backup: {
      s3: { repository: "s3:https://s3.example.com/gvfx-backups/production", region: "eu-central-1" },
      deadManUrl: "https://alerts.example.com/heartbeat/gvfx-backup",
      clusterSnapshots: {
        vault: { permitted: false, reason: "Vault's storage is Consul's here: it has no snapshot of its own" },
      },
    },
  },
  // Only a receiver that checks ALERT_TOKEN may be a literal. Write any other URL as { secret: "ALERT_URL" }.
  alerts: {
    destination: "https://alerts.example.com/hooks/gvfx",
    deadManUrl: "https://alerts.example.com/heartbeat/gvfx",
  },
  legacy: {
    host: {
      tailnetAddress: "100.64.0.31",
      ssh: {
        user: "trader",
        hostKey: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIBq5pC8mR1vX0aWd7zYk3sT6uHf2nLe9oGj4iVr1bQxM",
      },
    },
    checkout: "/home/trader/tv-goldviewfx",
    commands: {
      startWorker: "systemctl --user start gvfx-worker",
      startFrontend: "systemctl --user start gvfx-frontend",
      stopFrontend: "systemctl --user stop gvfx-frontend",
      stopWorker: "systemctl --user stop gvfx-worker",
      convexAdminKey: legacyCommands(3000).convexAdminKey,
    },
  },
  dataMove: {
    app: {
      from: "repository",
      repository: "git@git.example.com:trading/tv-goldviewfx.git",
      revision: "16f2e8d2b00e7963fdeb675e231c44c0663cb754",
    },
    timescale: { host: "127.0.0.1", database: "goldviewfx" },
  },
}) as InputWithVault;

// A file that spreads these entries and adds its own checksum must not inherit a version or URL that a later release
// changes. It can still read them.
for (const program of AGENT_PROGRAMS)
  Object.defineProperties(production.versions[program], { version: { enumerable: false }, url: { enumerable: false } });

const [first, second] = production.nodes;

/** A second cluster on the same tailnet. It inherits every field that it does not override from `production`. */
export const staging: InputWithVault = {
  ...production,
  name: "staging",
  nodes: [
    {
      ...first,
      name: "staging-1",
      tailnetName: "staging-1.example-tailnet.ts.net",
      tailnetAddress: "100.64.1.11",
      ssh: {
        ...first.ssh,
        hostKey:
          "ecdsa-sha2-nistp256 AAAAE2VjZHNhLXNoYTItbmlzdHAyNTYAAAAIbmlzdHAyNTYAAABBBJ4YprtmFNgnTUYVhcEZ8yfBvaE1iK6IaBbXfed61gtsL6hKL+ddFAd0YiMDVTwnz2mJDpZ/Z9DkbT0u2dsHuZA=",
      },
    },
    {
      ...second,
      name: "staging-2",
      tailnetName: "staging-2.example-tailnet.ts.net",
      tailnetAddress: "100.64.1.12",
      ssh: {
        ...second.ssh,
        hostKey:
          "ecdsa-sha2-nistp256 AAAAE2VjZHNhLXNoYTItbmlzdHAyNTYAAAAIbmlzdHAyNTYAAABBBAwuJX4sW9UHABrfgTZBIsPAim5szaiNG+wygSrXrAZpvf7jw6W1a/tlKPWk2eewbXLj/E2YSY2cM3AfXw/akkI=",
      },
    },
  ],
  witness: { name: "staging-witness", ssh: { user: "root", port: 22 } },
  vultr: {
    enabled: true,
    plan: "vc2-1c-1gb",
    region: "fra",
    os: "Debian 12 x64 (bookworm)",
    sshAuthorizedKeys: ["ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIFZ1WlR0c8o1b7dAqFqJ0mJxqS4wVt3nTn1y8yB2r5fT operator"],
  },
  tailnet: {
    enabled: true,
    name: "example.com",
    tagPrefix: "gvfx-staging",
    userGroup: "group:gvfx-staging-users",
    userGroupMembers: ["trader@example.com"],
    operatorGroup: "group:gvfx-staging-operators",
    operators: ["operator@example.com"],
    consulTag: "tag:consul-staging",
    vaultTag: "tag:vault",
  },
  nomad: { ...production.nomad, address: "https://100.64.1.11:4646", namespace: "gvfx-staging", datacenter: "staging" },
  consul: {
    ...production.consul,
    address: "https://100.64.1.21:8501",
    servers: ["100.64.1.21"],
    datacenter: "staging",
    domain: "staging.consul",
  },
  vault: { ...production.vault, kvMount: "gvfx-staging", authPath: "jwt-nomad-staging" },
  tuning: {
    ...production.tuning,
    api: { ...production.tuning.api, CORS_ORIGIN: "http://gvfx-frontend.service.staging.consul:3000" },
  },
  dataPlane: { ...production.dataPlane, node: "staging-1" },
  legacy: {
    ...production.legacy,
    host: { ...production.legacy.host, tailnetAddress: "100.64.1.31" },
    convexUrl: "http://100.64.1.31:3210",
  },
  dataMove: { ...production.dataMove, convexUrl: "http://gvfx-convex.service.staging.consul:3210" },
  backend: { kind: "local", folder: ".gvfx/state/staging" },
  alerts: { destination: { secret: "ALERT_URL" }, deadManInterval: "60s" },
};
