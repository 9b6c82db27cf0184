/** Secrets in Nomad Variables, against a real dev agent that enforces the policies of foundation and cutover. */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { secretVariables } from "../../../constructs/access/secret-rights";
import { jobsWithSecrets, secretPathsFor, getSecretVariablePath } from "../../../contracts/secrets";
import { JOBS } from "../../../contracts/services";
import { parseEnvironment } from "../../../environments/parse";
import type { Environment } from "../../../environments/schema";
import { pollUntil } from "../../../scripts/command/poll";
import { rotateSecrets } from "../../../scripts/keys/secrets/rotate";
import type { UndeclaredSecrets } from "../../../scripts/keys/secrets/undeclared";
import { connect } from "../../../scripts/systems/connect";
import { openAdminKeyStore } from "../../../scripts/systems/convex/admin-key-store";
import { RejectedToken } from "../../../scripts/systems/credentials";
import { request, requireJson, requireStatus200, type RequestOptions } from "../../../scripts/systems/http";
import { NomadClient } from "../../../scripts/systems/nomad/client";
import { buildReadSecretCommand } from "../../../scripts/systems/secret-store";
import { readSecretValue } from "../../../scripts/systems/secrets";
import { problem } from "../../command/support/problem";
import { colocated } from "../../environments/support/colocated";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { DOTENV_FILES, gvfxSecrets, missingProgram, startNomad, type DevServer } from "./support/dev-servers";
import { JobsDouble } from "./support/jobs-double";
import { nomadPolicies } from "./support/nomad-policies";

const secretId = (text: string): string => (JSON.parse(text) as { SecretID: string }).SecretID;

describeUnless(missingProgram("nomad"), "secrets in Nomad Variables", () => {
  const declared = parseEnvironment("production", colocated);
  const policies = nomadPolicies(declared);
  /** By policy name: a token with just that policy. */
  const tokens: Record<string, string> = {};
  let server: DevServer;
  let env: Environment;

  const send = (token: string, path: string, method: RequestOptions["method"] = "GET", body?: unknown) =>
    request(`${server.address}/v1/${path}${path.includes("?") ? "&" : "?"}namespace=gvfx`, {
      method,
      headers: { "x-nomad-token": token },
      body: JSON.stringify(body),
    });
  const get = async <T>(path: string, token = tokens.management): Promise<T> =>
    requireJson(await send(token, path), path) as T;
  const put = async (path: string, body: unknown): Promise<string> =>
    requireStatus200(await send(tokens.management, path, "PUT", body), path).text;
  const listed = async (prefix: string, token?: string): Promise<string[]> =>
    (await get<{ Path: string }[]>(`vars?prefix=${prefix}`, token)).map(({ Path }) => Path);
  const allowed = async (token: string, method: "GET" | "PUT" | "DELETE"): Promise<string[]> => {
    const found: string[] = [];
    // No variable has this index, so a permitted change conflicts.
    for (const path of await listed("secret")) {
      const body = method === "PUT" ? { Items: { A: "b" } } : undefined;
      const { status } = await send(token, `var/${path}?cas=1`, method, body);
      expect([403, method === "GET" ? 200 : 409]).toContain(status);
      if (status !== 403) found.push(path);
    }
    return found;
  };
  const as = (role: string) => connect(env, { NOMAD_TOKEN: tokens[`gvfx-${role}`] });
  const secrets = (args: readonly string[], input = "", variables = {}) =>
    gvfxSecrets(env, args, { variables, readInput: () => input });
  const value = (field: string) => readSecretValue(as("operator"), field);

  beforeAll(async () => {
    server = await startNomad();
    tokens.management = secretId((await send("", "acl/bootstrap", "PUT")).text);
    await put("namespace/gvfx", { Name: "gvfx" });
    for (const policy of policies) {
      await put(`acl/policy/${policy.Name}`, policy);
      tokens[policy.Name] = secretId(await put("acl/token", { Type: "client", Policies: [policy.Name] }));
    }
    // Commands get their token and the CA from here, unless a test exports one.
    const outputs = { "operator-token": { value: tokens["gvfx-operator"] }, "nomad-ca": { value: "unused over HTTP" } };
    writeFileSync(join(server.folder, "foundation.tfstate"), JSON.stringify({ outputs }));
    env = {
      ...declared,
      nodes: declared.nodes.map((node) => ({ ...node, tailnetAddress: "127.0.0.1" })),
      nomad: { ...declared.nomad, address: server.address, caFile: join(server.folder, "none.pem") },
      backend: { kind: "local", folder: server.folder },
    };
  });
  afterAll(() => server.stop());

  test.each(DOTENV_FILES)(
    "secrets init imports a .env file %s, creates every secret's Nomad variable, and prints no value",
    async (_, text) => {
      for (const path of await listed("secret")) await send(tokens.management, `var/${path}`, "DELETE");
      const { output } = await gvfxSecrets(env, ["init", "--dotenv", "-"], {
        variables: {},
        readInput: () => text,
        prompt: async () => "typed-value",
      });
      expect([await value("API_TOKEN"), await value("BINGX_API_KEY")]).toEqual(["legacy-token-1", "bingx-1"]);
      // No job reads the registry's path, and nothing was given for it.
      expect(await listed("secret")).toEqual(
        secretVariables()
          .filter((path) => path !== getSecretVariablePath("ops/registry"))
          .sort(),
      );
      expect(output).not.toMatch(/vault|legacy-token-1|bingx-1|typed-value/i);
      expect((await secrets(["check"])).status).toBe(0);
    },
  );

  test("a second init changes nothing, and the suggested command for reading BACKUP_KEY prints its value", async () => {
    const before = await get("vars");
    expect((await secrets(["init"])).status).toBe(0);
    expect(await get("vars")).toEqual(before);
    const [program, ...args] = buildReadSecretCommand(env, "ops/backup", "BACKUP_KEY").split(" ");
    const variables = { PATH: process.env.PATH, ...server.variables, NOMAD_TOKEN: tokens["gvfx-operator"] };
    expect(execFileSync(program, args, { env: variables, encoding: "utf8" }).trim()).toBe(await value("BACKUP_KEY"));
  });

  test("a secret rotation whose job restart fails leaves the new value stored, and the old value under secret-history/", async () => {
    const old = await value("APP_DB_PASSWORD");
    const restarter = new JobsDouble({ [JOBS.postgres]: 1 });
    restarter.broken = JOBS.postgres;
    const options = { env, store: as("operator").secrets("rotate"), restarter, say: () => undefined };
    await expect(rotateSecrets(["APP_DB_PASSWORD"], { ...options, given: async () => undefined })).rejects.toThrow();
    expect(await value("APP_DB_PASSWORD")).not.toBe(old);
    expect(await value("TIMESCALE_URL")).toContain(await value("APP_DB_PASSWORD"));
    expect(await value("BINGX_API_KEY")).toBe("bingx-1");
    const [saved] = await listed("secret-history/data/postgres-app/", tokens["gvfx-operator"]);
    expect(await get(`var/${saved}`, tokens["gvfx-operator"])).toMatchObject({ Items: { APP_DB_PASSWORD: old } });
  });

  test("a write based on an outdated read is refused as a conflict, unless it writes the value that is already stored", async () => {
    const store = as("operator").secrets("write");
    const before = await store.read("ops/alert");
    await store.write("ops/alert", { ALERT_TOKEN: "first" }, before);
    await store.write("ops/alert", { ALERT_TOKEN: "first" }, before);
    const conflict = problem("secret-conflict", { path: "secrets/ops/alert" });
    await expect(store.write("ops/alert", { ALERT_TOKEN: "second" }, before)).rejects.toThrow(conflict);
    await expect(store.write("ops/alert", { ALERT_TOKEN: "second" }, undefined)).rejects.toThrow(conflict);
    expect(await value("ALERT_TOKEN")).toBe("first");
  });

  test("put stores text with special characters unchanged, and refuses a value that exceeds the size limit of a Nomad variable", async () => {
    const text = ' "quoted" $x\n{{ second line }} é';
    const args = ["put", "ALERT_TOKEN", "--overwrite", "--file", "-"];
    expect((await secrets(args, text)).status).toBe(0);
    expect(await secrets(args, "x".repeat(70_000))).toEqual({ status: 2, output: expect.stringContaining("65000") });
    // Each of these fits an environment variable, but they share a Nomad variable.
    const large = "x".repeat(40_000);
    expect((await secrets(["put", "OPENAI_API_KEY", "--overwrite", "--file", "-"], large)).status).toBe(0);
    expect(await secrets(["put", "TELEGRAM_SESSION", "--overwrite", "--file", "-"], large)).toEqual({
      status: 2,
      output: expect.stringContaining("65536"),
    });
    expect(await value("ALERT_TOKEN")).toBe(text);
  });

  test("check lists undeclared secrets with commands that remove them, or says that the token may not list secrets", async () => {
    const check = async (role: string): Promise<UndeclaredSecrets> =>
      JSON.parse((await secrets(["check", "--json"], "", { NOMAD_TOKEN: tokens[role] })).output) as UndeclaredSecrets;
    await put("var/secrets/app/declared/OLD", { Items: { OLD: "first-value" } });
    await put("var/secrets/app/worker", { Items: { STRAY: "second-value" } });
    const found = await check("gvfx-operator");
    expect(found).toMatchObject({
      undeclared: [{ path: "app/declared/OLD" }, { path: "app/worker", field: "STRAY" }],
      unlisted: [],
    });
    expect(JSON.stringify(found)).not.toContain("-value");
    expect((await check("gvfx-cutover-operator")).unlisted[0]).toMatchObject({ path: "*" });
    const variables = { PATH: process.env.PATH, ...server.variables, NOMAD_TOKEN: tokens.management };
    for (const { remove } of found.undeclared) execFileSync("sh", ["-c", remove], { env: variables });
    expect(await check("gvfx-operator")).toMatchObject({ undeclared: [], unlisted: [] });
  });

  test("an unknown Nomad token is reported as rejected", async () => {
    const store = connect(env, { NOMAD_TOKEN: "00000000-0000-4000-8000-000000000000" }).secrets("read");
    await expect(store.read("ops/alert")).rejects.toThrow(RejectedToken);
  });

  test.each(["reader", "deployer", "guardian"])(
    "the token of the %s role cannot read, list or change any secret",
    async (role) => {
      const token = tokens[`gvfx-${role}`];
      for (const method of ["GET", "PUT", "DELETE"] as const) expect(await allowed(token, method)).toEqual([]);
      expect(await listed("secret", token)).toEqual([]);
      expect((await secrets(["check"], "", { NOMAD_TOKEN: token })).status).toBe(2);
    },
  );

  test("the operator's token can write every secret, but can delete only the old values under secret-history/", async () => {
    expect(await allowed(tokens["gvfx-operator"], "PUT")).toEqual(await listed("secret"));
    expect(await allowed(tokens["gvfx-operator"], "DELETE")).toEqual(await listed("secret-history/"));
  });

  test("the cutover operator's token reads what the migration needs, and changes no secret", async () => {
    const token = tokens["gvfx-cutover-operator"];
    const needed = ["app/api-token", "app/trading", "data/convex-admin", "ops/alert"];
    expect(await allowed(token, "GET")).toEqual(needed.map(getSecretVariablePath));
    expect([await allowed(token, "PUT"), await allowed(token, "DELETE")]).toEqual([[], []]);
    expect((await openAdminKeyStore(as("cutover-operator")).read()).key).toBe(await value("CONVEX_ADMIN_KEY"));
  });

  test("the policies of each job read its own secrets, and no others", async () => {
    for (const job of Object.values(JOBS)) {
      const own = policies.filter(({ JobACL }) => JobACL?.JobID === job);
      const readable = await Promise.all(own.map(({ Name }) => allowed(tokens[Name], "GET")));
      expect([job, readable.flat().sort()]).toEqual([job, secretPathsFor(job).map(getSecretVariablePath)]);
      for (const { Name } of own) expect(await allowed(tokens[Name], "PUT")).toEqual([]);
    }
    expect(jobsWithSecrets()).toContain(JOBS.worker);
  });

  test("a running task can read only its own secrets, and the reader role's token cannot get them through the task's files, logs or exec", async () => {
    const out = join(server.folder, "out");
    const task = {
      Name: "main",
      Driver: "raw_exec",
      Config: { command: "/bin/sh", args: ["-c", `echo $KEY; echo $KEY $NOMAD_TOKEN >${out}; exec sleep 300`] },
      Identity: { Env: true },
      Resources: { CPU: 20, MemoryMB: 32 },
      Templates: [
        {
          DestPath: "local/env",
          Envvars: true,
          EmbeddedTmpl: '{{ with nomadVar "secrets/app/trading" }}KEY={{ .BINGX_API_KEY }}{{ end }}',
        },
      ],
    };
    writeFileSync(out, "");
    await put("jobs", { Job: { ID: JOBS.worker, Namespace: "gvfx", TaskGroups: [{ Name: "main", Tasks: [task] }] } });
    const written = await pollUntil(async () => readFileSync(out, "utf8").trim(), Boolean, {
      ms: 60_000,
      everyMs: 100,
    });
    const [key, identity] = written.split(" ");
    expect(key).toBe("bingx-1");
    expect(await allowed(identity, "GET")).toEqual(secretPathsFor(JOBS.worker).map(getSecretVariablePath));

    const reader = tokens["gvfx-reader"];
    const [{ ID, NodeID }] = await get<{ ID: string; NodeID: string }[]>("allocations", reader);
    const sources = [
      `client/fs/cat/${ID}?path=main/local/env`,
      `client/fs/logs/${ID}?task=main&type=stdout&plain=true`,
      "operator/snapshot",
    ];
    expect((await send(tokens["gvfx-operator"], sources[0])).text).toContain(key);
    for (const path of sources) expect((await send(reader, path)).text).toMatch(/Permission denied$/);
    const exec = (token: string): string =>
      execFileSync("nomad", ["alloc", "exec", "-namespace=gvfx", "-i=false", "-t=false", ID, "/bin/echo", "inside"], {
        env: { PATH: process.env.PATH, ...server.variables, NOMAD_TOKEN: token },
        stdio: "pipe",
      }).toString();
    // A task without a container needs this besides alloc-exec, so without it every token would be refused.
    await put("acl/policy/host", { Name: "host", Rules: 'namespace "gvfx" { capabilities = ["alloc-node-exec"] }' });
    const [mayExec, mayNotExec] = await Promise.all(
      ["gvfx-operator", "gvfx-reader"].map((name) => put("acl/token", { Type: "client", Policies: [name, "host"] })),
    );
    expect(exec(secretId(mayExec))).toContain("inside");
    expect(() => exec(secretId(mayNotExec))).toThrow(/Permission denied/);
    for (const path of [`allocation/${ID}`, `node/${NodeID}/allocations`, `job/${JOBS.worker}`])
      expect(JSON.stringify(await get(path, reader))).not.toMatch(new RegExp(`${key}|${identity}`));

    const client = new NomadClient(as("reader").nomad("reader"));
    expect((await client.createdAt(JOBS.worker))!.getTime()).toBeGreaterThan(performance.timeOrigin);
    expect(await client.createdAt(JOBS.backup)).toBeUndefined();
  });
});
