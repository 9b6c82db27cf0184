/** A node's Docker config file, through the real probe functions. Credential helpers are doubles. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { CheckOutcome } from "../../../scripts/command/outcome";
import { checkNodeRegistryCredentials } from "../../../scripts/health/doctor/checks/node-registry";
import { parseProbedNodeFacts } from "../../../scripts/health/doctor/probe/parse-facts";
import { buildProbePlan } from "../../../scripts/health/doctor/probe/plan";
import { buildProbeScript } from "../../../scripts/health/doctor/probe/script";
import { PROBE_BEGIN_MARKER, PROBE_END_MARKER } from "../../../scripts/health/doctor/probe/markers";
import { dataNode, env, facts } from "./doubles/facts";

const folder = mkdtempSync(join(tmpdir(), "gvfx-docker-config-"));
const SECRET = "planted";
afterAll(() => rmSync(folder, { recursive: true }));
beforeAll(() => {
  const helper = (name: string, body: string): void =>
    writeFileSync(join(folder, `docker-credential-${name}`), `#!/bin/sh\n${body}\n`, { mode: 0o755 });
  helper("working", `echo '{"Username":"me","Secret":"${SECRET}"}'`);
  helper("empty", "echo 'credentials not found in native keychain'; exit 1");
});

function check(host: string, content: string | Buffer): CheckOutcome {
  const credentials = { delivery: "node-file", path: "/etc/nomad.d/registry.json" } as const;
  const withRegistry = { ...env, images: { ...env.images, registry: { host, credentials } } };
  const registryFile = join(folder, "config.json");
  writeFileSync(registryFile, content);
  const script = buildProbeScript({ ...buildProbePlan(withRegistry, dataNode), registryFile });
  const output = execFileSync("sh", ["-s"], {
    input: script.replace(/main; exit 0\n$/, "docker_config </dev/null\n"),
    env: { PATH: `${folder}:${process.env.PATH}` },
    encoding: "utf8",
  });
  expect(output).not.toContain(SECRET);
  const { dockerConfig, credentialHelpers } = parseProbedNodeFacts(
    [PROBE_BEGIN_MARKER, ...output.split("\n"), PROBE_END_MARKER],
    undefined,
  );
  return checkNodeRegistryCredentials(withRegistry, dataNode, facts({ dockerConfig, credentialHelpers }));
}

const login = { auth: SECRET };

test.each<[string, string, object, string]>([
  ["Docker Hub's key", "docker.io", { auths: { "https://index.docker.io/v1/": login } }, "pass"],
  ["Docker Hub by another name", "index.docker.io", { auths: { "https://index.docker.io/v1/": login } }, "pass"],
  ["a key for Docker Hub that Nomad ignores", "docker.io", { auths: { "docker.io": login } }, "fail"],
  ["a URL as key", "r.test:5000", { auths: { "https://r.test:5000/v2/": login } }, "pass"],
  ["another port", "r.test", { auths: { "r.test:5000": login } }, "fail"],
  [
    "a password with quotes",
    "r.test",
    { auths: { "r.test": { username: "me", password: `":${SECRET}":\\` } } },
    "pass",
  ],
  ["other settings", "r.test", { auths: { "r.test": login }, on: true, n: [12], proxy: { url: SECRET } }, "pass"],
  ["a laptop's file", "ghcr.io", { auths: { "ghcr.io": {} }, credsStore: "desktop" }, "fail"],
  ["an empty entry that hides a helper", "r.test", { auths: { "r.test": {} }, credsStore: "working" }, "fail"],
  ["an empty auth", "r.test", { auths: { "r.test": { auth: "" } } }, "fail"],
  ["an identity token", "r.test", { auths: { "r.test": { ...login, identitytoken: SECRET } } }, "fail"],
  ["a store with the login", "r.test", { credsStore: "working" }, "pass"],
  ["a store without it", "r.test", { credsStore: "empty" }, "fail"],
  ["a helper for the registry", "r.test", { credHelpers: { "r.test": "working" }, credsStore: "empty" }, "pass"],
  ["a helper for another one", "r.test", { credHelpers: { "other.test": "working" } }, "fail"],
  ["a helper that is not installed", "r.test", { credHelpers: { "r.test": "absent" } }, "fail"],
])("finds registry credentials in a Docker config file as Nomad does: %s", (_what, host, config, verdict) => {
  expect(check(host, JSON.stringify(config)).verdict).toBe(verdict);
  expect(check(host, JSON.stringify(config, undefined, "\t").replaceAll("\n", "\r\n")).verdict).toBe(verdict);
});

const good = JSON.stringify({ auths: { "r.test": login } });

test.each<[string, string | Buffer]>([
  ["a byte order mark", `\ufeff${good}`],
  ["UTF-16", Buffer.from(`\ufeff${good}`, "utf16le")],
  ["a cut file", good.slice(0, -4)],
  ["a bare password", SECRET],
  ["nothing", ""],
])(
  "a Docker config file with %s fails the registry credentials check, because Nomad cannot parse it either",
  (_what, content) => {
    expect(check("r.test", content)).toMatchObject({
      verdict: "fail",
      detail: expect.stringContaining("not a Docker"),
    });
  },
);
