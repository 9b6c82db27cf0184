/** Boots a lab node on the read-only cgroup v2 mount that Docker provides, also on a host with cgroup v1. */
import { describeWithEngine, NodeContainer } from "../lab/node/support/node-container";

jest.setTimeout(600_000);

/** Changes only the container's own mounts. On a host with cgroup v1, the new mount has no controllers to use. */
const MOUNT_READ_ONLY = `if [ ! -e /sys/fs/cgroup/cgroup.controllers ]; then
  umount --recursive /sys/fs/cgroup; mount -t cgroup2 cgroup /sys/fs/cgroup; mount -o remount,ro,bind /sys/fs/cgroup
fi; findmnt --noheadings --output FSTYPE,VFS-OPTIONS /sys/fs/cgroup >/mount-at-start`;

describeWithEngine("a lab node with a read-only cgroup v2 mount", () => {
  const node = new NodeContainer();
  afterAll(() => node.remove());

  test("boots systemd, which runs each service in its own cgroup", async () => {
    node.start(MOUNT_READ_ONLY);
    await node.until("SSH runs", () => node.sh("systemctl is-active machine ssh").out === "active\nactive");
    expect(node.sh("cat /mount-at-start").out).toMatch(/^cgroup2 +ro\b/);
    expect(node.ssh("grep -h ^0:: /proc/1/cgroup /proc/self/cgroup")).toBe(
      "0::/init.scope\n0::/system.slice/ssh.service",
    );
  });
});
