/** Prometheus' configuration. It discovers its scrape targets by Consul DNS. The guardian reads its alerts. */
import { CLUSTER_PORTS, METRICS_SCRAPE_TARGETS } from "../../contracts/services";
import type { Environment } from "../../environments/schema";

/**
 * Interval of Prometheus' scrapes, rule evaluations and DNS refreshes. It is short enough for incidents that last
 * minutes; the guardian (monitoring service) checks urgent conditions every few seconds.
 */
const SCRAPE_INTERVAL = "15s";
/** Path to which Nomad writes the task's Consul token. */
const CONSUL_TOKEN_PATH = "/secrets/consul_token";

/**
 * Returns Prometheus' configuration.
 * @param agent template expression for the address of the node's Consul agent
 */
export function prometheusConfig(env: Environment, agent: string): object {
  const { domain } = env.consul;
  const nodes = [...env.nodes, env.witness].map(({ name }) => name);
  const dnsDiscovery = (service: string) => [
    { names: [`${service}.service.${domain}`], type: "SRV", refresh_interval: SCRAPE_INTERVAL },
  ];
  // Map each target to its node name. Consul's SRV records encode the service's IP address in hexadecimal.
  const nodeRelabelConfigs = env.nodes.map(({ name, tailnetAddress }) => ({
    source_labels: ["__address__"],
    regex: `${tailnetAddress
      .split(".")
      .map((octet) => Number(octet).toString(16).padStart(2, "0"))
      .join("")}\\..*`,
    target_label: "node",
    replacement: name,
  }));
  const prometheusFormat = { params: { format: ["prometheus"] } };
  return {
    global: { scrape_interval: SCRAPE_INTERVAL, evaluation_interval: SCRAPE_INTERVAL },
    rule_files: ["/local/rules.json"],
    scrape_configs: [
      ...METRICS_SCRAPE_TARGETS.map(({ name, service, path }) => ({
        job_name: name,
        metrics_path: path,
        // Omit HAProxy's metrics for individual backend servers, which would make each scrape six times as large.
        ...(name === "gateway" ? { params: { scope: ["frontend", "backend"] } } : {}),
        dns_sd_configs: dnsDiscovery(service),
        relabel_configs: nodeRelabelConfigs,
      })),
      {
        job_name: "nomad",
        scheme: "https",
        // Skipping verification of Nomad's TLS certificate is safe here: no token is sent, and the tailnet encrypts the
        // connection.
        tls_config: { insecure_skip_verify: true },
        metrics_path: "/v1/metrics",
        ...prometheusFormat,
        // List the nodes statically instead of discovering them, so that a node is still scraped while down and its
        // downtime is recorded.
        static_configs: nodes.map((node) => ({
          targets: [`${node}.node.${domain}:${CLUSTER_PORTS.nomadHttp}`],
          labels: { node },
        })),
      },
      {
        // Scrape only the local Consul agent, because each agent accepts requests only from its own node.
        job_name: "consul",
        metrics_path: "/v1/agent/metrics",
        ...prometheusFormat,
        static_configs: [{ targets: [`${agent}:${CLUSTER_PORTS.consulHttp}`] }],
        authorization: { credentials_file: CONSUL_TOKEN_PATH },
      },
    ],
  };
}
