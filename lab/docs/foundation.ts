/** Generates docs/reference/foundation.md: the components of the foundation stack, with their Terraform addresses. */

/**
 * The sections of a stack's Terraform JSON from which the addresses of its resources, data sources and outputs are
 * derived.
 */
export interface TerraformStackJson {
  readonly resource?: Readonly<Record<string, Readonly<Record<string, unknown>>>>;
  readonly data?: Readonly<Record<string, Readonly<Record<string, unknown>>>>;
  readonly output?: Readonly<Record<string, unknown>>;
}

interface ComponentRow {
  readonly component: string;
  /** Prefixes of the component's Terraform addresses, including any `data.`. */
  readonly addresses: readonly string[];
}

export const FOUNDATION_STACK_DOCS_TABLE_ROWS: readonly ComponentRow[] = [
  {
    component: "Tailnet policy: tags, grants, tests; merged into yours at plan time",
    addresses: [
      "tailscale_acl.tailnet_policy",
      "data.tailscale_acl.tailnet_live-policy",
      "data.tailscale_devices.tailnet_all-devices",
    ],
  },
  { component: "Original tailnet policy, for rollback", addresses: ["terraform_data.tailnet_policy-as-found"] },
  {
    component: "Tags of the existing nodes",
    addresses: ["tailscale_device_tags.tailnet_tags", "data.tailscale_devices.tailnet_device"],
  },
  { component: "No key expiry on the nodes", addresses: ["tailscale_device_key.tailnet_key"] },
  { component: "Split DNS for Consul's domain", addresses: ["tailscale_dns_split_nameservers.tailnet_consul-dns"] },
  {
    component: "Witness auth key: single-use, tagged, preauthorized",
    addresses: ["tailscale_tailnet_key.tailnet_witness-key"],
  },
  {
    component: "Vultr witness, with cloud-init that installs pinned Tailscale and Nomad",
    addresses: ["vultr_instance.witness_machine_instance"],
  },
  {
    component: "Reserved public address, which a recreated witness keeps",
    addresses: ["vultr_reserved_ip.witness_machine_public-address", "output.witness-public-address"],
  },
  {
    component: "Firewall that admits no public TCP",
    addresses: [
      "vultr_firewall_group.witness_machine_firewall",
      "vultr_firewall_rule.witness_machine_tailscale",
      "data.vultr_firewall_group.witness_machine_admitted",
    ],
  },
  {
    component: "The witness's SSH host key, generated before the machine exists",
    addresses: ["tls_private_key.witness_machine_host-key"],
  },
  {
    component: "The witness's tailnet name, unique per machine so that a lost one can be recreated",
    addresses: ["data.tailscale_devices.witness-name", "data.vultr_instances.witness-name"],
  },
  {
    component: "The witness's tailnet address",
    addresses: ["data.tailscale_device.witness_device", "terraform_data.witness_device_address"],
  },
  {
    component: "Consul's gossip key and CA, copied from a node to the witness",
    addresses: ["terraform_data.witness_consul-trust_delivery"],
  },
  { component: "Nomad CA", addresses: ["tls_private_key.pki_ca-key", "tls_self_signed_cert.pki_ca"] },
  {
    component: "Node certificates, each valid for server and client",
    addresses: ["tls_private_key.pki_", "tls_cert_request.pki_", "tls_locally_signed_cert.pki_"],
  },
  { component: "Gossip key", addresses: ["random_bytes.pki_gossip"] },
  {
    component: "Check that no node belongs to another environment or runs a foreign Nomad or Consul, before any change",
    addresses: ["terraform_data.ownership_"],
  },
  { component: "Check that each node can change to the pinned versions", addresses: ["terraform_data.versions_"] },
  { component: "Node bundles, first start: all servers not yet running", addresses: ["terraform_data.nodes_start"] },
  {
    component: "Node bundles, rolling update: one node at a time, with a quorum check before and after",
    addresses: ["terraform_data.nodes_turn"],
  },
  {
    component: "ACL bootstrap with a secret that no plan or apply prints",
    addresses: ["random_bytes.acl_secret", "terraform_data.acl_bootstrap", "output.management-token"],
  },
  { component: "Namespace", addresses: ["nomad_namespace.access_namespace"] },
  { component: "Scheduler configuration", addresses: ["nomad_scheduler_config.access_scheduler"] },
  {
    component: "ACL policies and roles: deployer, operator, reader, guardian",
    addresses: ["nomad_acl_policy.access_policy", "nomad_acl_role.access_role"],
  },
  {
    component: "Least-privilege tokens",
    addresses: [
      "nomad_acl_token.access_token",
      "output.deployer-token",
      "output.operator-token",
      "output.reader-token",
      "output.guardian-token",
    ],
  },
  {
    component: "Nomad policies for jobs: variables, the guardian's evaluations, the backup's snapshot",
    addresses: [
      "nomad_acl_policy.access_variables",
      "nomad_acl_policy.access_ledger",
      "nomad_acl_policy.access_status",
    ],
  },
  { component: "KV version 2 mount", addresses: ["vault_mount.vault-workloads_kv"] },
  {
    component: "Vault JWT auth for Nomad workload identity",
    addresses: ["vault_jwt_auth_backend.vault-workloads_login"],
  },
  {
    component: "One Vault role and policy per job, bound to namespace and job id",
    addresses: ["vault_jwt_auth_backend_role.vault-workloads_role", "vault_policy.vault-workloads_policy"],
  },
  {
    component: "Vault policy for operators who write the secrets",
    addresses: ["vault_policy.vault-workloads_operator"],
  },
  { component: "Consul JWT auth method", addresses: ["consul_acl_auth_method.consul-workloads_login"] },
  {
    component: "One Consul binding rule, role and policy per job that registers a service",
    addresses: [
      "consul_acl_binding_rule.consul-workloads",
      "consul_acl_role.consul-workloads",
      "consul_acl_policy.consul-workloads",
    ],
  },
  {
    component: "Consul tokens of each node's agents",
    addresses: [
      "consul_acl_policy.consul-agents",
      "consul_acl_token.consul-agents",
      "data.consul_acl_token_secret_id.consul-agents",
    ],
  },
  {
    component: "The CA certificate, for later stacks and tools",
    addresses: ["output.cross-stack-output", "output.nomad-ca"],
  },
];

/** Lists the addresses of a stack's resources, data sources and outputs, sorted. */
export function listStackTerraformAddresses(stack: TerraformStackJson): string[] {
  const of = (prefix: string, types: TerraformStackJson["resource"]) =>
    Object.entries(types ?? {}).flatMap(([type, names]) =>
      Object.keys(names).map((name) => `${prefix}${type}.${name}`),
    );
  return [
    ...of("", stack.resource),
    ...of("data.", stack.data),
    ...Object.keys(stack.output ?? {}).map((name) => `output.${name}`),
  ].sort();
}

/**
 * Terraform address prefixes, each with its row of the component table. Sorted longest first, so that the most specific
 * prefix matches.
 */
const ROWS_BY_PREFIX = FOUNDATION_STACK_DOCS_TABLE_ROWS.flatMap((row) =>
  row.addresses.map((prefix) => ({ row, prefix })),
).sort((a, b) => b.prefix.length - a.prefix.length);

/** Returns the Terraform addresses that belong to a row of the component table, by longest matching prefix. */
export function listComponentTerraformAddresses(row: ComponentRow, all: readonly string[]): string[] {
  return all.filter((address) => ROWS_BY_PREFIX.find(({ prefix }) => address.startsWith(prefix))?.row === row);
}

export function renderFoundationPage(stack: TerraformStackJson): string {
  const all = listStackTerraformAddresses(stack);
  return [
    "# What foundation contains",
    "",
    "Production's Terraform addresses, for reading a plan, `terraform state show`, or `-target` in an emergency.",
    "Legacy's lease and the cutover operator's identity are in the cutover stack.",
    "Without Vault, one policy per job (`variable-workloads`) replaces the Vault rows, and no Vault credential is needed.",
    "",
    "| component | Terraform address |",
    "|---|---|",
    ...FOUNDATION_STACK_DOCS_TABLE_ROWS.map(
      (row) =>
        `| ${row.component} | ${listComponentTerraformAddresses(row, all)
          .map((address) => `\`${address}\``)
          .join("<br>")} |`,
    ),
    "",
    "The providers read their credentials from " +
      "`VULTR_API_KEY`, `TAILSCALE_OAUTH_CLIENT_ID` and `TAILSCALE_OAUTH_CLIENT_SECRET` (or `TAILSCALE_API_KEY`), " +
      "`VAULT_TOKEN` and `CONSUL_HTTP_TOKEN`.",
    "If Vault or Consul uses a private CA, set `VAULT_CACERT` or `CONSUL_CACERT`.",
    "Your SSH agent needs a key that the nodes accept.",
    "",
    "Generated by `npm run docs`.",
    "",
  ].join("\n");
}
