/**
 * Runs the HCP Terraform double standalone: npx tsx lab/doubles/hcp/main.ts --port 8443 [--organization example-org]
 * [--token …]
 */
import { parseArgs } from "node:util";
import { HcpDouble } from "./server";

const { values } = parseArgs({
  options: { port: { type: "string" }, organization: { type: "string" }, token: { type: "string" } },
});
void HcpDouble.start({ ...values, port: Number(values.port ?? 0) }).then((double) => {
  process.stdout.write(`a double of HCP Terraform, nothing is kept when it ends
backend: { kind: "hcp", hostname: "${double.hostname}", organization: "${double.organization.name}", project: "tv-goldviewfx", workspacePrefix: "gvfx-production" }
export TFE_TOKEN=${double.token} SSL_CERT_FILE=${double.caFile} NODE_EXTRA_CA_CERTS=${double.caFile}
`);
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => void double.close());
});
