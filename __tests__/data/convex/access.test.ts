import { connect } from "../../../scripts/systems/connect";
import { createHash } from "node:crypto";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { loadEnvironment } from "../../../environments/load";
import type { Environment } from "../../../environments/schema";
import { createConvexAccess, convexAddress } from "../../../scripts/systems/convex/access";
import { openAdminKeyStore } from "../../../scripts/systems/convex/admin-key-store";
import { computeAdminKey, decryptAdminKey } from "../../../scripts/systems/convex/admin-key";
import { MissingCredential } from "../../../scripts/systems/credentials";
import { problem } from "../../command/support/problem";
import { environment as production } from "../../jobs/support/example-environment";

const lab = loadEnvironment("lab");
const noMachine = () => {
  throw new Error("this test has no legacy host");
};
const TOKEN = "token of the operator";
const secret = createHash("sha256").update("the instance's secret").digest();
const instance = production.dataPlane.convexInstance;

test("Convex is reached at tailnet addresses in production, and at ports published on localhost in the lab", () => {
  expect(convexAddress(connect(production), "nomad")).toBe("http://100.64.0.11:3210");
  expect(
    convexAddress(connect({ ...production, dataPlane: { ...production.dataPlane, node: "server-2" } }), "nomad"),
  ).toBe("http://100.64.0.12:3210");
  expect(convexAddress(connect(production), "legacy")).toBe("http://100.64.0.31:3210");
  expect(convexAddress(connect(lab), "nomad")).toBe("http://127.0.0.1:13310");
  expect(convexAddress(connect(lab), "legacy")).toBe("http://127.0.0.1:13311");
  expect(convexAddress(connect({ ...lab, dataPlane: { ...lab.dataPlane, node: "server-2" } }), "nomad")).toBe(
    "http://127.0.0.1:23310",
  );
});

test("a port that the lab does not publish is reported with a fix", () => {
  const without: Environment = { ...lab, lab: { ...lab.lab!, published: [] } };
  expect(() => convexAddress(connect(without), "legacy")).toThrow(/ 3210 .* legacy.*lab\.published/);
});

test("the legacy Convex's admin key is read from LEGACY_CONVEX_ADMIN_KEY, and its instance name is taken from that key", async () => {
  const key = computeAdminKey("legacy-instance", secret);
  const access = createConvexAccess(connect(production, { LEGACY_CONVEX_ADMIN_KEY: ` ${key}\n` }), "legacy");
  expect(await access.adminKey()).toBe(key);
  expect(await access.instanceName()).toBe("legacy-instance");
});

test("a LEGACY_CONVEX_ADMIN_KEY that is not a valid admin key is refused without printing its value", async () => {
  const access = createConvexAccess(connect(production, { LEGACY_CONVEX_ADMIN_KEY: "hunter2-and-more" }), "legacy");
  await expect(access.adminKey()).rejects.toMatchObject({
    id: "no-admin-key",
    data: { variable: "LEGACY_CONVEX_ADMIN_KEY" },
    message: expect.not.stringContaining("hunter2"),
  });
});

test("if neither an environment variable nor a command supplies the legacy admin key, the error names both options", async () => {
  const env = {
    ...production,
    legacy: { ...production.legacy, commands: { ...production.legacy.commands, convexAdminKey: undefined } },
  };
  const access = createConvexAccess({ ...connect(env, {}), machine: noMachine }, "legacy");
  await expect(access.adminKey()).rejects.toThrow(/LEGACY_CONVEX_ADMIN_KEY .*legacy\.commands\.convexAdminKey/);
});

describe("the Convex admin key in Vault", () => {
  let server: Server;
  /** Secret fields by path. The value "denied" makes the path respond with 403. */
  let secrets: Map<string, Record<string, string> | "denied">;
  let version: number;
  beforeEach(async () => {
    secrets = new Map();
    version = 3;
    server = createServer(async (request, response) => {
      const chunks: Buffer[] = [];
      for await (const chunk of request) chunks.push(chunk as Buffer);
      const path = request.url!.replace("/v1/gvfx/data/", "");
      const found = secrets.get(path);
      const answer = (status: number, body: unknown) => void response.writeHead(status).end(JSON.stringify(body));
      if (request.headers["x-vault-token"] !== TOKEN || found === "denied")
        return answer(403, { errors: ["permission denied"] });
      if (request.method === "POST") {
        const { options, data } = JSON.parse(Buffer.concat(chunks).toString()) as {
          options: { cas: number };
          data: Record<string, string>;
        };
        if (options.cas !== (found ? version : 0))
          return answer(400, { errors: ["check-and-set parameter did not match"] });
        secrets.set(path, data);
        return answer(200, {});
      }
      if (!found) return answer(404, { errors: [] });
      answer(200, { data: { data: found, metadata: { version } } });
    });
    await new Promise<void>((done) => server.listen(0, "127.0.0.1", done));
  });
  afterEach(() => new Promise((done) => server.close(done)));

  const store = (token: string | undefined = TOKEN) =>
    openAdminKeyStore(
      connect(
        {
          ...production,
          vault: {
            ...production.vault!,
            operatorAddress: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
          },
        },
        { VAULT_TOKEN: token },
      ),
    );
  const place = (key?: string) => {
    secrets.set("data/convex", { INSTANCE_SECRET: secret.toString("hex") });
    if (key) secrets.set("data/convex-admin", { CONVEX_ADMIN_KEY: key, OTHER: "kept" });
  };

  test("a Convex admin key is derived from the instance secret, stored without losing the Vault secret's other fields, and then read back", async () => {
    place();
    const made = await store().read();
    expect(made.stored).toBe(false);
    expect(decryptAdminKey(made.key, secret)?.instance).toBe(instance);
    secrets.set("data/convex-admin", { OTHER: "kept" });
    await store().store(made.key);
    expect(secrets.get("data/convex-admin")).toEqual({ OTHER: "kept", CONVEX_ADMIN_KEY: made.key });
    expect(await store().read()).toMatchObject({ key: made.key, stored: true });
  });

  test.each([
    ["of another secret", computeAdminKey(instance, createHash("sha256").update("the old one").digest())],
    ["of another instance", computeAdminKey("another", secret)],
    ["that is none", "nonsense"],
  ])(
    "a stored Convex admin key %s is ignored, and a valid key is derived from the instance secret",
    async (_what, stale) => {
      place(stale);
      const { key, stored } = await store().read();
      expect(stored).toBe(false);
      expect(decryptAdminKey(key, secret)?.instance).toBe(instance);
    },
  );

  test("a Vault token that may read the stored admin key but not the instance secret gets the key without validation", async () => {
    const key = computeAdminKey(instance, secret);
    place(key);
    secrets.set("data/convex", "denied");
    expect(await store().read()).toEqual({ key, stored: true, issued: undefined });
    secrets.set("data/convex-admin", "denied");
    await expect(store().read()).rejects.toThrow(problem("secret-denied", { path: "gvfx/data/convex" }));
  });

  test("the admin key store reports a specific error for a missing instance secret, a missing Vault token and a denied write", async () => {
    await expect(store().read()).rejects.toThrow(problem("no-secret", { path: "gvfx/data/convex" }));
    expect(() => store("")).toThrow(MissingCredential);
    place(computeAdminKey(instance, secret));
    const opened = store();
    secrets.set("data/convex-admin", "denied");
    await expect(opened.store("k")).rejects.toThrow(problem("secret-denied", { path: "gvfx/data/convex-admin" }));
  });
});
