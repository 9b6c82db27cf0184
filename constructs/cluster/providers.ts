/**
 * Configures the foundation stack's providers. Credentials come from Terraform's environment variables, and addresses
 * from the environment file.
 */
import { RandomProvider } from "@cdktf/provider-random/lib/provider";
import { TlsProvider } from "@cdktf/provider-tls/lib/provider";
import { VaultProvider } from "@cdktf/provider-vault/lib/provider";
import { Token } from "cdktf";
import type { Construct } from "constructs";
import { TailscaleProvider } from "../../bindings/tailscale/provider";
import { VultrProvider } from "../../bindings/vultr/provider";
import type { Environment } from "../../environments/schema";
import { consulProvider } from "../consul/provider";

export function foundationProviders(scope: Construct, environment: Environment): void {
  new TlsProvider(scope, "tls");
  new RandomProvider(scope, "random");
  // Credentials: VAULT_TOKEN and CONSUL_HTTP_TOKEN. Vault's child token is skipped: it is one more secret, and could
  // expire during an apply.
  const { vault } = environment;
  if (vault)
    new VaultProvider(scope, "vault", {
      address: vault.operatorAddress ?? vault.address,
      namespace: vault.namespace,
      skipChildToken: true,
    });
  consulProvider(scope, environment);
  // Credentials: TAILSCALE_OAUTH_CLIENT_ID and TAILSCALE_OAUTH_CLIENT_SECRET, or TAILSCALE_API_KEY.
  if (environment.tailnet.enabled) {
    const { name, controlServer } = environment.tailnet;
    new TailscaleProvider(scope, "tailscale", { tailnet: name, ...(controlServer ? { baseUrl: controlServer } : {}) });
  }
  // The provider's schema requires apiKey, but the provider reads VULTR_API_KEY when the argument is null.
  if (environment.vultr.enabled) new VultrProvider(scope, "vultr", { apiKey: Token.asString(Token.nullValue()) });
}
