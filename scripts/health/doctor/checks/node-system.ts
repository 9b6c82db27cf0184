/** Checks a node's login, host key, OS and architecture, tools, Docker and clock. */
import { isInRange } from "../../../../contracts/ip-range";
import { compareVersions } from "../../../../contracts/versions";
import { quoteIfNeeded, sh } from "../../../../contracts/shell";
import type { Environment } from "../../../../environments/schema";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import { checkClockOffset } from "../clock";
import type { NodeFacts } from "../probe/facts";
import { HOST_KEY_FILES, type ProbedNode } from "../probe/plan";
import { MIN_DOCKER_VERSION, MAX_NODE_CLOCK_SKEW } from "../thresholds";
import { GRANT_SUDO_FIX } from "../check";

export function checkLoginHasRootAccess(node: ProbedNode, { login, root }: NodeFacts): CheckOutcome {
  return root
    ? passedOutcome(`${login}, with root privileges`)
    : failedOutcome(
        `${login} may not use sudo without a password: Nomad and Consul are installed as system services`,
        sh`On ${node.name}, as root: echo '${login} ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/gvfx; chmod 0440 /etc/sudoers.d/gvfx`,
      );
}

/** Returns a host key's type as it appears in the file name `ssh_host_<type>_key`. */
export function hostKeyType(hostKey: string): string {
  return hostKey.startsWith("ecdsa") ? "ecdsa" : hostKey.startsWith("ssh-rsa") ? "rsa" : "ed25519";
}

/**
 * Checks that the SSH host key in the environment file is the one that the node will present to Terraform. OpenSSH
 * requests the configured key type but Terraform does not, so a deploy could fail although doctor can log in.
 */
export function checkPinnedSshHostKey(
  { name, hostKey, host }: Pick<ProbedNode, "name" | "hostKey" | "host">,
  { files }: NodeFacts,
): CheckOutcome {
  const pinned = hostKeyType(hostKey);
  const there = HOST_KEY_FILES.filter((path) => files.get(path)?.state === "present");
  const [first] = there;
  if (first === undefined || first.includes(`_${pinned}_`))
    return passedOutcome(`${pinned}${there.length > 1 ? ", before the others" : ""}`);
  return failedOutcome(
    `the ${pinned} host key is pinned, but the node would present ${first} to Terraform, so a deploy would fail`,
    `Pin that key in the environment file (ssh.hostKey of ${name}): ssh ${quoteIfNeeded(host)} cat ${first}`,
  );
}

const ARCHITECTURES: Readonly<Record<string, string>> = {
  x86_64: "amd64",
  amd64: "amd64",
  aarch64: "arm64",
  arm64: "arm64",
};

/**
 * CPU flags of the x86-64-v2 level, as named in /proc/cpuinfo (`pni` is SSE3). The object store's image (Silo) requires
 * all of them, and Bun requires SSE4.2.
 */
const X86_64_V2_FLAGS = ["cx16", "lahf_lm", "popcnt", "pni", "ssse3", "sse4_1", "sse4_2"];

/**
 * Checks that the node matches the platform of the pinned Nomad and Consul archives, has the tools that a deploy uses,
 * and has a CPU that can run the images.
 */
export function checkNodePlatformAndTools(
  { versions }: Pick<Environment, "versions">,
  { system, architecture, cpuFlags, missingTools }: NodeFacts,
): CheckOutcome {
  const platform = `${system.toLowerCase()}_${ARCHITECTURES[architecture] ?? architecture}`;
  if (system !== "Linux")
    return failedOutcome(
      `the operating system is ${system || "unknown"}, but nodes need Linux with systemd`,
      "Use a Linux machine",
    );
  const foreign = (["nomad", "consul"] as const).filter(
    (name) =>
      /_(linux|darwin|freebsd|windows)_\w+\.zip$/.test(versions[name].url) && !versions[name].url.includes(platform),
  );
  if (foreign.length > 0)
    return failedOutcome(
      `the node is ${platform}, but ${foreign.map((name) => `versions.${name}.url`).join(" and ")} is for another platform`,
      `Set it, and its sha256, to the archive for ${platform}`,
    );
  if (missingTools.length > 0)
    return failedOutcome(
      `has no ${missingTools.join(", ")}, which the deploy uses`,
      "apt-get install -y curl unzip coreutils diffutils systemd",
    );
  if (platform !== "linux_amd64" || !cpuFlags) return passedOutcome(platform);
  if (cpuFlags.length === 0)
    return inconclusiveOutcome("the CPU's features could not be read", "grep flags /proc/cpuinfo");
  const missing = X86_64_V2_FLAGS.filter((flag) => !cpuFlags.includes(flag));
  if (missing.length > 0)
    return failedOutcome(
      `its CPU is below x86-64-v2 (no ${missing.join(", ")}), which the object store and Bun need to start`,
      'In a virtual machine, set the CPU type to "host" instead of kvm64 or qemu64; otherwise use a newer machine',
    );
  return passedOutcome(platform);
}

const INSTALL_DOCKER = "curl -fsSL https://get.docker.com | sh; systemctl enable --now docker";

export function checkDockerDaemon(
  { images }: Pick<Environment, "images">,
  { docker, root }: NodeFacts,
  plainHttp: boolean,
): CheckOutcome {
  if (!docker) return inconclusiveOutcome("the Docker daemon was not checked", "Run gvfx doctor again");
  if (docker.state === "absent") return failedOutcome("Docker is not installed", INSTALL_DOCKER);
  if (docker.state === "silent") {
    return root
      ? failedOutcome(
          `the Docker daemon does not respond: ${docker.complaint}`,
          "systemctl enable --now docker; journalctl -u docker -n 50",
        )
      : inconclusiveOutcome("only root can access the Docker daemon", GRANT_SUDO_FIX);
  }
  if (docker.isSnap)
    return failedOutcome(
      `Docker ${docker.version} is a snap, whose confinement cannot mount Nomad's task folders or the volumes`,
      `Save what its containers and volumes hold, then: snap remove docker; ${INSTALL_DOCKER}`,
    );
  if (compareVersions(docker.version, MIN_DOCKER_VERSION) < 0)
    return failedOutcome(`Docker ${docker.version} is older than ${MIN_DOCKER_VERSION}`, INSTALL_DOCKER);
  const { host } = images.registry;
  // A loopback registry need not be listed in `insecure-registries`, because Docker allows plain HTTP to it by default.
  if (
    plainHttp &&
    !/^(127\.|localhost)/.test(host) &&
    !docker.insecureRegistries.some(
      (known) => known === host || (known.includes("/") && isInRange(host.replace(/:\d+$/, ""), known)),
    )
  ) {
    return failedOutcome(
      `Docker ${docker.version} would not pull from ${host}, which uses plain HTTP`,
      `Add "insecure-registries": ["${host}"] to /etc/docker/daemon.json; systemctl restart docker`,
    );
  }
  return passedOutcome(`Docker ${docker.version}`);
}

export function checkNodeClockSync(node: ProbedNode, { clock, synchronized }: NodeFacts): CheckOutcome {
  const fix = `On ${node.name}: timedatectl set-ntp true (or chronyc makestep); first check that this machine's clock is right`;
  const outcome = checkClockOffset(clock, MAX_NODE_CLOCK_SKEW, "the exchange refuses orders with a wrong time", fix);
  if (outcome.verdict !== "pass" || synchronized !== false) return outcome;
  return failedOutcome(
    `${outcome.detail}, but no time service synchronizes the clock: it will drift`,
    `On ${node.name}: apt-get install -y systemd-timesyncd; timedatectl set-ntp true`,
  );
}
