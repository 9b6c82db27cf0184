/** Tests the choice and the check of the lab's engine, with a double of the docker CLI. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { requireSupportedEngine } from "../../lab/commands/docker-engine";
import { readDockerContextVariables } from "../../lab/systems/docker-context";

const folder = mkdtempSync(join(tmpdir(), "gvfx-engine-"));
writeFileSync(join(folder, "docker"), '#!/bin/sh\nprintenv "DOUBLE_$1"\n', { mode: 0o755 });
afterAll(() => rmSync(folder, { recursive: true }));

const SOCKET = "unix:///Users/me/.docker/run/docker.sock";
const DESKTOP = {
  ServerVersion: "28.3.3",
  OperatingSystem: "Docker Desktop",
  OSType: "linux",
  Architecture: "aarch64",
  DefaultRuntime: "runc",
  SecurityOptions: ["name=seccomp,profile=builtin", "name=cgroupns"],
  MemTotal: 3.8 * 2 ** 30,
  MemoryLimit: true,
};
const engine = ({ info = {}, Host = SOCKET, TLSMaterial = {}, version = "Server: Docker Desktop", platform = "" }) => ({
  PATH: `${folder}:${process.env.PATH}`,
  DOCKER_DEFAULT_PLATFORM: platform,
  DOUBLE_version: version,
  DOUBLE_info: JSON.stringify({ ...DESKTOP, ...info }),
  DOUBLE_context: JSON.stringify([
    { Name: "desktop-linux", Endpoints: { docker: { Host } }, TLSMaterial, Storage: { TLSPath: "/tls" } },
  ]),
});

test.each([{}, { Host: "tcp://127.0.0.1:2375" }, { platform: "linux/arm64/v8" }])(
  "a Docker Desktop engine with the setting overrides %j passes the lab's check for a supported engine",
  async (given) => {
    await expect(requireSupportedEngine(engine(given))).resolves.toBeUndefined();
  },
);

test.each([
  ["remote", "ssh://me@builder", { Host: "ssh://me@builder" }],
  ["remote", "localhost.test", { Host: "tcp://localhost.test:2376" }],
  ["podman", "Podman", { version: "Server: linux/arm64/fedora-40\n Podman Engine:\n  Version: 5.2.0" }],
  ["unknown", "docker info", { info: { ServerVersion: undefined } }],
  ["windows", "Windows containers", { info: { OSType: "windows" } }],
  ["old", "19.03.15", { info: { ServerVersion: "19.03.15" } }],
  ["rootless", "rootless", { info: { SecurityOptions: ["name=rootless"] } }],
  ["userns-remap", "userns-remap", { info: { SecurityOptions: ["name=userns"] } }],
  ["runtime", "runsc", { info: { DefaultRuntime: "runsc" } }],
  ["no-memory-cgroup", "Docker Desktop", { info: { MemoryLimit: false } }],
  ["memory", "1.9 GiB", { info: { MemTotal: 1.9 * 2 ** 30 } }],
  ["emulated", "linux/amd64", { platform: "linux/amd64" }],
])(
  "an unsupported Docker engine is refused with the reason %s, and the error message mentions %s",
  async (reason, name, given) => {
    await expect(requireSupportedEngine(engine(given))).rejects.toMatchObject({
      id: "unsupported-engine",
      data: { reason },
      message: expect.stringContaining(name),
    });
  },
);

test("the current Docker context sets DOCKER_HOST and DOCKER_CERT_PATH, and clears inherited Docker environment variables", () => {
  const inherited = { DOCKER_CONTEXT: "desktop-linux", DOCKER_CERT_PATH: "/another" };
  expect({ ...inherited, ...readDockerContextVariables(engine({})) }).toEqual({ DOCKER_HOST: SOCKET });
  expect(readDockerContextVariables(engine({ TLSMaterial: { docker: ["ca.pem"] } }))).toMatchObject({
    DOCKER_CERT_PATH: "/tls/docker",
  });
});
