/**
 * Finds a command that creates a PID namespace on this host. Candidates are tried, because support depends on the
 * kernel, the distribution and any enclosing container.
 */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { findSystemTool } from "./containment-child";

/** The package that provides unshare and setpriv, and its first version with the required options. */
const UTIL_LINUX_REQUIREMENT = "util-linux 2.35 or newer (Debian 11, Ubuntu 22.04): apt-get install util-linux";
/** Exit code of a successful probe. No failure of unshare returns this code. */
const PROBE_SUCCESS_CODE = 7;
/** Time limit for one probe. The tools start in milliseconds, so a timeout means that the machine is unresponsive. */
const PROBE_TIMEOUT_MS = 10_000;

/** Kernel parameters that can forbid namespaces, each with its forbidding value and a value that allows them. */
const NAMESPACE_SYSCTLS = [
  { name: "kernel.apparmor_restrict_unprivileged_userns", forbids: "1", allow: "0", of: "Ubuntu 23.10 and newer" },
  { name: "kernel.unprivileged_userns_clone", forbids: "0", allow: "1", of: "Debian and hardened kernels" },
  { name: "user.max_user_namespaces", forbids: "0", allow: "15000", of: "every Linux" },
  { name: "user.max_pid_namespaces", forbids: "0", allow: "15000", of: "every Linux" },
];

/** Returns a kernel parameter's value, or undefined if the kernel does not have the parameter. */
function readSysctl(name: string): string | undefined {
  try {
    return readFileSync(`/proc/sys/${name.replaceAll(".", "/")}`, "utf8").trim();
  } catch {
    return undefined;
  }
}

/** Returns a command prefix that runs a program in a new PID namespace or, if none works, the problem and its fixes. */
export function findUnshareCommand({
  root = process.geteuid?.() === 0,
  tool = findSystemTool,
  read = readSysctl,
}: {
  root?: boolean;
  tool?: (name: string) => string | undefined;
  read?: (readSysctl: string) => string | undefined;
} = {}): { unshare?: readonly string[]; problem?: string } {
  const [setpriv, unshare] = [tool("setpriv"), tool("unshare")];
  if (!setpriv || !unshare)
    return {
      problem:
        `${[setpriv ? "" : "setpriv", unshare ? "" : "unshare"].filter(Boolean).join(" and ")} not found. ` +
        `Without them the worker could outlive this program. Install ${UTIL_LINUX_REQUIREMENT}`,
    };
  // As root, first try without a user namespace, because the worker could not switch users inside one. Fall back to a
  // user namespace, which root may need in a container.
  const users = [...(root ? [[]] : []), ["--user", "--map-current-user"]];
  // Mount a separate /proc, so that it shows the PIDs of the worker's namespace. Fall back to none, because containers
  // often forbid that mount.
  const mounts = [["--mount-proc", "--propagation", "slave"], []];
  let lastError = "";
  for (const user of users) {
    for (const mount of mounts) {
      const command = [
        setpriv,
        "--pdeathsig",
        "KILL",
        "--",
        unshare,
        ...user,
        "--pid",
        "--fork",
        "--kill-child=KILL",
        ...mount,
        "--",
      ];
      const { status, stderr, error } = spawnSync(
        command[0],
        [...command.slice(1), "/bin/sh", "-c", `exit ${PROBE_SUCCESS_CODE}`],
        {
          encoding: "utf8",
          stdio: ["ignore", "ignore", "pipe"],
          timeout: PROBE_TIMEOUT_MS,
        },
      );
      if (status === PROBE_SUCCESS_CODE) return { unshare: command };
      lastError = (error?.message ?? stderr ?? "").trim().split("\n")[0] || `status ${status}`;
    }
  }
  const forbidding = NAMESPACE_SYSCTLS.filter(({ name, forbids }) => read(name) === forbids);
  const fixes = [
    ...forbidding.map(
      ({ name, forbids, allow, of }) =>
        `allow it (${name} is ${forbids}; ${of}): echo '${name} = ${allow}' | sudo tee /etc/sysctl.d/60-worker-lease.conf && sudo sysctl --system`,
    ),
    ...(forbidding.length === 0
      ? [`use ${UTIL_LINUX_REQUIREMENT}`, "in a container, add: --security-opt seccomp=unconfined"]
      : []),
    ...(root
      ? []
      : [
          "or run this program as root, and the command as its user: ... -- setpriv --reuid USER --regid GROUP --init-groups COMMAND",
        ]),
  ];
  return {
    problem:
      `no PID namespace can be created for the worker (${lastError}). Nothing is started, ` +
      `since what it starts could outlive this program. Fix one:\n${fixes.map((fix) => `  - ${fix}`).join("\n")}`,
  };
}
