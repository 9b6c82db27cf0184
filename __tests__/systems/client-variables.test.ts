/** The standard variables of the Consul, Nomad and Vault CLIs. The servers are doubles on loopback. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect, buildTerraformCredentialEnv } from "../../scripts/systems/connect";
import { request } from "../../scripts/systems/http";
import { buildConsulServerQueryScript } from "../../scripts/systems/node-agents";
import { environment } from "../cluster/support/cluster";
import { double } from "../guardian/support/doubles";

const env = environment();
const plainConsul = environment((input) => void (input.consul.address = "http://100.64.0.21:8500"));
const FILES: Record<string, string> = { token: "from-file\r\n", empty: "\n", ca: "CA", cert: "CERT", key: "KEY" };
const TOKENS = { CONSUL_HTTP_TOKEN: "from-variable", NOMAD_TOKEN: "nomad", NOMAD_CACERT: "ca", VAULT_TOKEN: "vault" };

function open(variables: object, to = env) {
  return connect(to, { ...TOKENS, ...variables }, (path) => {
    if (!(path in FILES)) throw new Error("no such file");
    return FILES[path];
  });
}

const refusalOf = (name: string) => expect.objectContaining({ id: "unsupported-variable", data: { name } });

test.each([
  ["host:8501", "true", "https://host:8501"],
  ["host:8501", "1", "https://host:8501"],
  ["http://host:8501", "T", "https://host:8501"],
  ["https://host/consul", "false", "https://host/consul"],
  ["host:8500", "", "http://host:8500"],
])(
  "CONSUL_HTTP_ADDR=%s with CONSUL_HTTP_SSL=%s gives the address %s",
  (CONSUL_HTTP_ADDR, CONSUL_HTTP_SSL, expected) => {
    expect(open({ CONSUL_HTTP_ADDR, CONSUL_HTTP_SSL }).consul().addresses).toEqual([expected]);
  },
);

test("with CONSUL_HTTP_SSL, a server without TLS receives no request", async () => {
  const server = await double(() => ({ status: 200 }));
  const { addresses, transport } = open({
    CONSUL_HTTP_ADDR: new URL(server.url).host,
    CONSUL_HTTP_SSL: "true",
  }).consul();
  await expect(request(addresses[0], transport).finally(server.close)).rejects.toMatchObject({ reason: "not-tls" });
  expect(server.requests).toEqual([]);
  expect(buildConsulServerQueryScript(["100.64.0.21"], { CONSUL_HTTP_SSL: "true" })).not.toContain("http://");
});

test("a unix:// CONSUL_HTTP_ADDR connects to a Unix socket, and CONSUL_HTTP_AUTH is sent as basic authentication", async () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-"));
  const server = await double(() => ({ status: 200 }), join(folder, "consul.sock"));
  try {
    const { addresses, transport } = open({ CONSUL_HTTP_ADDR: server.url, CONSUL_HTTP_AUTH: "me:pw" }).consul();
    await request(`${addresses[0]}/v1/status/leader`, transport);
    expect(server.requests).toMatchObject([
      { path: "/v1/status/leader", headers: { authorization: "Basic bWU6cHc=" } },
    ]);
  } finally {
    await server.close();
    rmSync(folder, { recursive: true });
  }
});

test.each([
  ["token", "from-file"],
  ["empty", "from-variable"],
])("CONSUL_HTTP_TOKEN_FILE=%s gives the token %s", (CONSUL_HTTP_TOKEN_FILE, token) => {
  const connection = open({ CONSUL_HTTP_TOKEN_FILE });
  expect([connection.consul().token, connection.credentials().consulToken]).toEqual([token, token]);
});

test("the TLS environment variables of Consul, Nomad and Vault are applied to each client's TLS options", () => {
  const tls = (product: string) => ({
    [`${product}_CLIENT_CERT`]: "cert",
    [`${product}_CLIENT_KEY`]: "key",
    [`${product}_TLS_SERVER_NAME`]: "name",
  });
  const expected = { cert: "CERT", key: "KEY", serverName: "name", skipVerify: true };
  expect(open({ ...tls("CONSUL"), CONSUL_HTTP_SSL_VERIFY: "false" }).consul().transport).toMatchObject(expected);
  expect(open({ ...tls("NOMAD"), NOMAD_SKIP_VERIFY: "1" }).nomad("reader").transport).toMatchObject(expected);
  expect(open({ ...tls("VAULT"), VAULT_SKIP_VERIFY: "true", VAULT_CACERT_BYTES: "PEM" }).credentials()).toMatchObject({
    vaultClient: expected,
    vaultCa: "PEM",
  });
  expect(open({ CONSUL_HTTP_SSL_VERIFY: "true" }).consul().transport.skipVerify).toBeUndefined();
});

test("the address in NOMAD_ADDR is tried first, followed by the addresses of the environment's nodes", () => {
  const { addresses } = open({ NOMAD_ADDR: "https://127.0.0.1:14646/" }).nomad("reader");
  expect(addresses).toEqual(["https://127.0.0.1:14646", ...open({}).nomad("reader").addresses]);
});

test.each([
  ["CONSUL_HTTP_SSL", "yes"],
  ["CONSUL_HTTP_TOKEN_FILE", "absent"],
  ["CONSUL_CLIENT_CERT", "cert"],
  ["CONSUL_NAMESPACE", "team"],
  ["CONSUL_PARTITION", "eu"],
  ["NOMAD_ADDR", "http://127.0.0.1:4646"],
  ["NOMAD_ADDR", "unix:///run/nomad.sock"],
  ["NOMAD_REGION", "elsewhere"],
  ["VAULT_ADDR", "https://127.0.0.1:1"],
  ["VAULT_AGENT_ADDR", "http://127.0.0.1:8100"],
  ["VAULT_WRAP_TTL", "5m"],
])("the unsupported setting %s=%s is refused with an error that names the variable", (name, value) => {
  const connection = open({ [name]: value });
  expect(() => [connection.consul(), connection.nomad("reader"), connection.vault("read")]).toThrow(refusalOf(name));
});

test("VAULT_ADDR is accepted if it matches the Vault address in the environment file", () => {
  expect(open({ VAULT_ADDR: `${env.vault!.address}/` }).vault("read")).toBeDefined();
});

test("CONSUL_HTTP_SSL is refused for a consul.address without TLS, also for doctor and Terraform", () => {
  const connection = open({ CONSUL_HTTP_SSL: "true" }, plainConsul);
  const original = process.env;
  process.env = { CONSUL_HTTP_SSL: "true" };
  try {
    for (const use of [
      connection.consul,
      connection.credentials,
      () => buildTerraformCredentialEnv(plainConsul, "foundation"),
    ])
      expect(use).toThrow(refusalOf("CONSUL_HTTP_SSL"));
  } finally {
    process.env = original;
  }
});
