import { execFile } from "node:child_process";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { AclBootstrap, ACL_BOOTSTRAP_SCRIPT } from "../../constructs/cluster/acl-bootstrap";
import { one, synthesize } from "./support/cluster";

// These tests use the real retries and delays.

const SECRET = "0f0e0d0c-0b0a-0908-0706-050403020100";

/**
 * Runs the bootstrap against a Nomad double. `answers` are its responses in order: a status code, or "cut" for a
 * dropped connection. The last one repeats.
 */
async function bootstrap(answers: readonly (number | "cut")[], known: () => boolean, patience = 20) {
  const bodies: string[] = [];
  const tokens: (string | undefined)[] = [];
  let call = 0;
  const server: Server = createServer((request: IncomingMessage, response: ServerResponse) => {
    if (request.url === "/v1/acl/token/self") {
      tokens.push(request.headers["x-nomad-token"] as string | undefined);
      response.writeHead(known() ? 200 : 403).end(`{"SecretID":"${SECRET}"}`);
      return;
    }
    const answer = answers[Math.min(call++, answers.length - 1)];
    if (answer === "cut") {
      request.socket.destroy();
      return;
    }
    let body = "";
    request.on("data", (chunk: Buffer) => (body += chunk.toString()));
    request.on("end", () => {
      bodies.push(body);
      response.writeHead(answer).end(`{"SecretID":"${SECRET}"}`);
    });
  });
  await new Promise<void>((ready) => server.listen(0, "127.0.0.1", ready));
  const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const run = await new Promise<{ status: number; output: string }>((done) => {
    execFile(
      "/bin/sh",
      ["-c", 'eval "$SCRIPT"'],
      {
        env: {
          PATH: process.env.PATH,
          SCRIPT: ACL_BOOTSTRAP_SCRIPT,
          ADDRESS: address,
          CA_CERT: "",
          SECRET,
          PATIENCE: String(patience),
        },
      },
      (error, stdout, stderr) => done({ status: error ? Number(error.code) : 0, output: stdout + stderr }),
    );
  });
  await new Promise((closed) => server.close(closed));
  expect(run.output).not.toContain(SECRET);
  return { ...run, bodies, tokens, calls: call };
}

test("the script sends the bootstrap secret to Nomad once, and then verifies that it works as a token", async () => {
  const run = await bootstrap([200], () => true);
  expect([run.status, run.output]).toEqual([0, ""]);
  expect(run.bodies.map((body) => JSON.parse(body) as unknown)).toEqual([{ BootstrapSecret: SECRET }]);
  expect(run.tokens).toEqual([SECRET]);
});

test("the ACL bootstrap retries while a new Nomad server drops the first connection and has no leader", async () => {
  const run = await bootstrap(["cut", 500, 200], () => true);
  expect([run.status, run.calls]).toEqual([0, 3]);
});

test("the ACL bootstrap succeeds if Nomad was already bootstrapped with the same secret", async () => {
  expect((await bootstrap([400], () => true)).status).toBe(0);
});

test("the ACL bootstrap fails, and says how to proceed, if Nomad was already bootstrapped with a different secret", async () => {
  const run = await bootstrap([400], () => false);
  expect(run.status).toBe(1);
  expect(run.output).toMatch(/acl-bootstrap-reset/);
});

test("the ACL bootstrap times out on an unresponsive cluster, and reports the last response", async () => {
  const run = await bootstrap([500], () => false, 1);
  expect(run.status).toBe(1);
  expect(run.output).toMatch(/ 1 s .*http:\S+ .*500/);
});

describe("the Terraform resources of the Nomad ACL bootstrap", () => {
  const build = (protect: boolean) =>
    synthesize((stack) => {
      const acl = new AclBootstrap(stack, "acl", {
        address: "https://100.64.0.11:4646",
        caCertPem: "CA",
        generation: 1,
        protect,
        dependsOn: [],
      });
      expect(acl.managementToken.split("-")).toHaveLength(5);
    });

  test("the bootstrap secret is derived from random bytes that no plan shows, and stays marked as sensitive", () => {
    const { resource, text } = build(true);
    expect(Object.keys(resource)).toEqual(["random_bytes", "terraform_data"]);
    const { triggers_replace, provisioner } = one(resource, "terraform_data", "acl_bootstrap") as {
      triggers_replace: unknown;
      provisioner: [{ "local-exec": { command: string; environment: Record<string, string> } }];
    };
    expect(triggers_replace).toEqual({
      secret: expect.stringMatching(/^\$\{nonsensitive\(sha256\(random_bytes\.[\w-]+\.hex\)\)\}$/),
    });
    expect(provisioner[0]["local-exec"].command).toBe('eval "$SCRIPT"');
    expect(provisioner[0]["local-exec"].environment.SECRET).toMatch(
      /^\$\{substr\(random_bytes\.[\w-]+\.hex, 0, 8\)\}-\$\{substr.*8, 4\)\}-.*12, 4\)\}-.*16, 4\)\}-.*20, 12\)\}$/,
    );
    expect(text).not.toContain("random_uuid");
  });

  test.each([true, false])(
    "the environment setting protect = %s becomes prevent_destroy on the ACL bootstrap secret",
    (protect) => {
      expect(one(build(protect).resource, "random_bytes", "acl_secret").lifecycle).toEqual({
        prevent_destroy: protect,
      });
    },
  );
});
