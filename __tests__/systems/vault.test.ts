/** Uses Vault responses recorded from OpenBao 2.7.2: a deleted secret, and a secret with non-string values. */
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { connect } from "../../scripts/systems/connect";
import { environment } from "../jobs/support/example-environment";
import { double, type Double } from "../guardian/support/doubles";
import { VaultClient } from "../../scripts/systems/vault";

let vault: Double;
let answer: { status: number; body?: unknown };
beforeEach(async () => (vault = await double(() => answer)));
afterEach(() => vault.close());

const client = () => new VaultClient(vault.url, {}, "token");
const written = () => JSON.parse(vault.requests.at(-1)!.body) as unknown;
const metadata = { created_time: "2026-12-23T05:32:45Z", custom_metadata: null, destroyed: false };

test("writing a deleted Vault secret creates its next version, using the deleted version for check-and-set", async () => {
  answer = { status: 404, body: { data: { data: null, metadata: { ...metadata, version: 3 } } } };
  const gone = await client().readSecret("gvfx", "app/worker");
  expect(gone).toEqual({ fields: {}, version: 3, deleted: true, destroyed: false });
  answer = { status: 200 };
  await client().writeSecret("gvfx", "app/worker", { API_TOKEN: "new" }, gone);
  expect(written()).toEqual({ options: { cas: 3 }, data: { API_TOKEN: "new" } });
});

test("reading a Vault path at which no secret was ever written returns undefined", async () => {
  answer = { status: 404, body: { errors: [] } };
  expect(await client().readSecret("gvfx", "app/worker")).toBeUndefined();
});

test("a secret's numeric fields are read as strings, and its non-string fields are preserved when another field is written", async () => {
  const data = { TELEGRAM_API_ID: 12345678, nested: { of: ["others"] }, on: true, API_TOKEN: "a" };
  answer = { status: 200, body: { data: { data, metadata: { ...metadata, version: 1 } } } };
  const before = await client().readSecret("gvfx", "app/trading");
  expect(before?.fields).toEqual({ TELEGRAM_API_ID: "12345678", API_TOKEN: "a" });
  await client().writeSecret("gvfx", "app/trading", { API_TOKEN: "b" }, before);
  expect(written()).toEqual({ options: { cas: 1 }, data: { ...data, API_TOKEN: "b" } });
});

describe("with a simulated Vault standby that redirects to the active server", () => {
  let standby: Server;
  let address: string;
  beforeEach(async () => {
    standby = createServer((request, response) => response.writeHead(307, { location: vault.url + request.url }).end());
    await once(standby.listen(0, "127.0.0.1"), "listening");
    address = `http://127.0.0.1:${(standby.address() as AddressInfo).port}`;
  });
  afterEach(() => once(standby.close(), "close"));

  test("a write reaches the active server with its token, namespace and body", async () => {
    answer = { status: 200 };
    await new VaultClient(address, {}, "token", "team").writeSecret("gvfx", "app/api", { A: "b" }, undefined);
    expect(written()).toEqual({ options: { cas: 0 }, data: { A: "b" } });
    expect(vault.requests[0].headers).toMatchObject({ "x-vault-token": "token", "x-vault-namespace": "team" });
  });
});

test.each([
  [undefined, "of-the-shell"],
  ["of-the-file", "of-the-file"],
])(
  "with vault.namespace %s, requests go to the namespace %s; the health check goes to none",
  async (namespace, used) => {
    const env = { ...environment, vault: { ...environment.vault!, operatorAddress: vault.url, namespace } };
    const connected = connect(env, { VAULT_TOKEN: "token", VAULT_NAMESPACE: "of-the-shell" }).vault("read");
    answer = { status: 404, body: { errors: [] } };
    await connected.readSecret("gvfx", "app/api");
    answer = { status: 200, body: { initialized: true, sealed: false, standby: false, version: "2.0.1" } };
    await connected.health();
    expect(vault.requests.map(({ headers }) => headers["x-vault-namespace"])).toEqual([used, undefined]);
  },
);

test.each([
  [429, undefined],
  [474, expect.stringContaining("active")],
  [530, expect.stringContaining("removed")],
])("parses a server's health from HTTP status %s", async (status, apart) => {
  answer = { status, body: { initialized: true, sealed: false, standby: true, version: "1.21.0+ent" } };
  expect(await client().health()).toMatchObject({ standby: true, version: "1.21.0", isolationReason: apart });
});
