import { loadEnvironment } from "../../../environments/load";
import { forecastDisk } from "../../../contracts/disk-forecast";
import { Duration, Size } from "../../../contracts/units";
import type { FileFacts } from "../../../scripts/health/doctor/probe/facts";
import type { X509Certificate } from "node:crypto";
/** Verdicts on a node's facts, on both sides of every threshold. */
import {
  requiredFreeSpace,
  checkNodeDiskSpace,
  checkDiskSyncWriteLatency,
  checkHostVolumesFolderExists,
} from "../../../scripts/health/doctor/checks/node-disk";
import {
  checkNomadAgentCertificate,
  checkCertificateExpiry,
  checkGossipKeyFile,
} from "../../../scripts/health/doctor/checks/node-files";
import { checkNodeRegistryCredentials } from "../../../scripts/health/doctor/checks/node-registry";
import {
  checkNodeClockSync,
  checkDockerDaemon,
  checkLoginHasRootAccess,
  checkNodePlatformAndTools,
  checkPinnedSshHostKey,
} from "../../../scripts/health/doctor/checks/node-system";
import type { CheckOutcome } from "../../../scripts/command/outcome";
import { percentile } from "../../../scripts/command/collections";
import { disk, dataNode, env, facts, goodFacts, otherNode, withFile } from "./doubles/facts";

const verdict = (outcome: CheckOutcome | undefined): string | undefined => outcome?.verdict;
const fix = (outcome: CheckOutcome | undefined): string => (outcome && outcome.verdict !== "pass" ? outcome.fix : "");

describe("clock", () => {
  test.each([
    [500, 0, "pass"],
    [-500, 0, "pass"],
    [501, 0, "fail"],
    [-501, 0, "fail"],
    [490, 10, "pass"],
    [491, 10, "inconclusive"],
    [510, 10, "inconclusive"],
    [511, 10, "fail"],
  ])("an offset of %d ms with an uncertainty of %d ms gives the verdict %s", (milliseconds, uncertainty, expected) => {
    expect(verdict(checkNodeClockSync(dataNode, facts({ clock: { milliseconds, uncertainty } })))).toBe(expected);
  });

  test("an unsynchronized clock fails, even if it is correct now", () => {
    expect(verdict(checkNodeClockSync(dataNode, facts({ synchronized: false })))).toBe("fail");
    expect(verdict(checkNodeClockSync(dataNode, facts({ synchronized: undefined })))).toBe("pass");
  });

  test("an unreadable clock is inconclusive", () => {
    expect(verdict(checkNodeClockSync(dataNode, facts({ clock: undefined })))).toBe("inconclusive");
  });
});

describe("synchronous writes", () => {
  const timed = (seconds: number[]) => facts({ syncs: new Map([["/var/lib/nomad", { folder: "/var/lib", seconds }]]) });

  test("the 99th percentile uses the nearest rank", () => {
    expect(
      percentile(
        Array.from({ length: 100 }, (_, i) => i + 1),
        99,
      ),
    ).toBe(99);
    expect(percentile([3, 1, 2], 99)).toBe(3);
  });

  test.each([
    ["all at 10 ms", "pass", Array<number>(100).fill(0.01)],
    ["all just above", "fail", Array<number>(100).fill(0.0101)],
    ["one slow in a hundred", "pass", [...Array<number>(99).fill(0.001), 0.5]],
    ["two slow in a hundred", "fail", [...Array<number>(98).fill(0.001), 0.5, 0.5]],
    ["20 within the limit", "pass", Array<number>(20).fill(0.001)],
    ["19, because the disk is too slow for more", "fail", Array<number>(19).fill(0.001)],
    ["none, because none was let", "inconclusive", []],
  ])("write latency samples (%s) give the verdict %s", (_what, expected, seconds) => {
    expect(verdict(checkDiskSyncWriteLatency(dataNode, timed(seconds)))).toBe(expected);
  });

  test("a write latency limit of 20 ms in the environment lets a disk pass at 20 ms and fail at 21 ms", () => {
    const verdicts = [0.02, 0.021].map((seconds) =>
      verdict(checkDiskSyncWriteLatency(dataNode, timed(Array<number>(100).fill(seconds)), Duration.ms(20))),
    );
    expect(verdicts).toEqual(["pass", "fail"]);
  });

  test("the check is inconclusive if the disk's write latency was not measured", () => {
    expect(verdict(checkDiskSyncWriteLatency(dataNode, facts({ syncs: new Map() })))).toBe("inconclusive");
  });
});

describe("disk space", () => {
  const needed = requiredFreeSpace(env, dataNode, "/var/lib/docker");
  const gib = (path: string): number => (needed.get(path)?.bytes ?? 0) / 2 ** 30;

  test("each app node needs free space for Nomad, Consul, Docker's images, and the data volumes or their backups", () => {
    expect(Object.fromEntries([...needed].map(([path, size]) => [path, `${size}`]))).toEqual({
      "/var/lib/nomad": "15GiB",
      "/var/lib/consul": "1GiB",
      "/var/lib/docker": "20GiB",
      "/srv/gvfx": "24GiB",
    });
    expect(
      Object.fromEntries([...requiredFreeSpace(env, otherNode, undefined)].map(([path, size]) => [path, `${size}`])),
    ).toEqual({ "/var/lib/nomad": "15GiB", "/var/lib/consul": "1GiB", "/srv/gvfx": "40GiB" });
  });

  test("Docker with the containerd image store needs 30 GiB free, because it also keeps the compressed image layers", () => {
    const docker = { state: "answers", version: "29.7.2", insecureRegistries: [], usesContainerdStore: true } as const;
    const withFree = (free: number) => {
      const disks = [...goodFacts.disks, disk("/var/lib/containerd", free)];
      return verdict(checkNodeDiskSpace(env, dataNode, facts({ docker, dockerRoot: "/var/lib/containerd", disks })));
    };
    expect([withFree(29), withFree(30)]).toEqual(["fail", "pass"]);
  });

  test("the lab environment requires only 1 to 3 GiB per folder, in line with its smaller data and images", () => {
    const mib = [...requiredFreeSpace(loadEnvironment("lab"), otherNode, "/var/lib/docker").values()].map(
      (size) => size.mib,
    );
    expect(mib).toEqual([2_048, 1_024, 2_048, 3_072]);
  });

  test.each(["/var/lib/nomad", "/var/lib/consul", "/var/lib/docker", "/srv/gvfx"])(
    "%s on a separate disk passes with exactly enough space, and fails with one byte less",
    (path) => {
      const rest = goodFacts.disks.filter((d) => d.path !== path);
      expect(verdict(checkNodeDiskSpace(env, dataNode, facts({ disks: [...rest, disk(path, gib(path))] })))).toBe(
        "pass",
      );
      expect(
        verdict(checkNodeDiskSpace(env, dataNode, facts({ disks: [...rest, disk(path, gib(path) - 2 ** -30)] }))),
      ).toBe("fail");
    },
  );

  test("paths that share a disk need the sum of their required space", () => {
    const shared = (free: number) =>
      facts({ disks: [...needed.keys()].map((path) => disk(path, free, "/dev/sda1 on /")) });
    expect(verdict(checkNodeDiskSpace(env, dataNode, shared(60)))).toBe("pass");
    expect(checkNodeDiskSpace(env, dataNode, shared(59.9))).toMatchObject({
      verdict: "fail",
      detail:
        "59.9 GiB free for /var/lib/nomad, /var/lib/consul, /var/lib/docker, /srv/gvfx, which need 60 GiB (/dev/sda1 on /)",
    });
  });

  test.each([
    ["dataNode", dataNode],
    ["backupNode", otherNode],
  ] as const)(
    "the %s gets a warning if its free space is below the forecast disk usage; after a deploy, space already used counts as available",
    (role, node) => {
      const forecast = 36 + forecastDisk(5 * 2 ** 30, env.dataPlane.backup, undefined, 365)[role].total / 2 ** 30;
      const outcome = (free: number, marked: boolean) => {
        const disks = [...needed.keys()].map((path) => ({ ...disk(path, free, "/"), usedBytes: 2 ** 30 }));
        return checkNodeDiskSpace(env, node, facts({ disks, marked }));
      };
      const passed = { verdict: "pass", detail: expect.any(String) };
      expect([outcome(forecast + 0.1, false), outcome(forecast - 0.1, true)]).toEqual([passed, passed]);
      const warned = { verdict: "pass", warning: true };
      expect([outcome(forecast - 0.1, false), outcome(forecast - 1.1, true)]).toMatchObject([warned, warned]);
    },
  );

  const withSharedDisk = (changes: Partial<typeof env>, free: number) =>
    checkNodeDiskSpace(
      { ...env, ...changes },
      dataNode,
      facts({ disks: [...needed.keys()].map((path) => disk(path, free, "/")) }),
    );

  test("without marketDataRetention, a disk that holds 40 days is too small, and the warning names the horizon and both fixes", () => {
    expect(withSharedDisk({}, 95)).toMatchObject({
      warning: true,
      detail: expect.stringMatching(/need 476 GiB \(room for 40 days.*365 days of 8 pairs without marketDataRetention/),
      fix: expect.stringMatching(/Enlarge the disk.*set marketDataRetention once legacy is retired/),
    });
  });

  test.each<[string, Partial<typeof env>, number]>([
    ["a retention of 30 days", { marketDataRetention: Duration.days(30) }, 127],
    ["a retention of two years", { marketDataRetention: Duration.days(730) }, 916],
    ["one pair", { markets: { ...env.markets, bingxOverride: ["BTC-USDT"] } }, 133],
    ["twice the flushes", { tuning: { ...env.tuning, worker: { BINGX_WS_FLUSH_INTERVAL_MS: "500" } } }, 711],
    ["100 GiB of initial data", { dataPlane: { ...env.dataPlane, expectedSize: Size.gibibytes(100) } }, 666],
  ])("the forecast follows %s", (_, changes, gibibytes) => {
    expect(withSharedDisk(changes, gibibytes)).not.toHaveProperty("warning");
    expect(withSharedDisk(changes, gibibytes - 1)).toMatchObject({ verdict: "pass", warning: true });
  });

  test.each([
    [0.1, "pass"],
    [0.099, "fail"],
    [undefined, "pass"],
  ])("a free inode ratio of %p gives the verdict %s", (freeInodes, expected) => {
    expect(
      verdict(checkNodeDiskSpace(env, dataNode, facts({ disks: goodFacts.disks.map((d) => ({ ...d, freeInodes })) }))),
    ).toBe(expected);
  });

  test("a disk that was not measured is inconclusive", () => {
    expect(checkNodeDiskSpace(env, dataNode, facts({ disks: goodFacts.disks.slice(1) }))).toMatchObject({
      verdict: "inconclusive",
      detail: expect.stringContaining("/var/lib/nomad"),
    });
  });

  test.each([
    ["absent", "fail"],
    ["hidden", "inconclusive"],
    [{ isFolder: false }, "fail"],
    [{}, "pass"],
  ] as const)("a volumes folder in the state %j gives the verdict %s", (file, expected) => {
    for (const node of [dataNode, otherNode])
      expect(verdict(checkHostVolumesFolderExists(node, "/srv/gvfx", withFile("/srv/gvfx", file)))).toBe(expected);
  });
});

describe("the check that the pinned SSH host key has the type that Terraform negotiates", () => {
  const has = (...types: string[]) =>
    facts({
      files: new Map<string, FileFacts>(
        types.map((type) => [
          `/etc/ssh/ssh_host_${type}_key.pub`,
          { state: "present", mode: 0o644, owner: "root", isFolder: false, size: 1 },
        ]),
      ),
    });
  const pinning = (hostKey: string) => ({ name: "server-1", host: "100.64.0.11", hostKey });
  test.each([
    ["ecdsa-sha2-nistp256 AAAA", ["ecdsa", "ed25519"], "pass"],
    ["ssh-ed25519 AAAA", ["ed25519"], "pass"],
    ["ssh-ed25519 AAAA", ["ecdsa", "ed25519"], "fail"],
    ["ssh-ed25519 AAAA", ["rsa", "ed25519"], "fail"],
    ["ssh-rsa AAAA", ["rsa", "ed25519"], "pass"],
    // If sshd keeps its keys elsewhere, there is nothing to compare.
    ["ssh-ed25519 AAAA", [], "pass"],
  ])(
    "pinning the SSH host key %s on a node that has the key types %p gives the verdict %s",
    (hostKey, types, expected) => {
      const outcome = checkPinnedSshHostKey(pinning(hostKey), has(...types));
      expect(verdict(outcome)).toBe(expected);
      if (expected === "fail")
        expect(outcome).toMatchObject({
          detail: expect.stringMatching(/^the ed25519 .*\/etc\/ssh\/ssh_host_/),
          fix: expect.stringMatching(/ssh 100\.64\.0\.11 cat \/etc\/ssh\/ssh_host_/),
        });
    },
  );
});

describe("files that the operator places", () => {
  const gossip = "/etc/consul.d/gossip.key";
  test.each([
    ["mode 0600", {}, 32, "pass"],
    ["mode 0400", { mode: 0o400 }, 32, "pass"],
    ["readable by its group", { mode: 0o640 }, 32, "fail"],
    ["readable by all", { mode: 0o604 }, 32, "fail"],
    ["absent", "absent", undefined, "fail"],
    ["hidden", "hidden", undefined, "inconclusive"],
    ["a folder", { isFolder: true }, undefined, "fail"],
    ["a key of 16 bytes", {}, 16, "pass"],
    ["17 bytes", {}, 17, "fail"],
    ["no base64", {}, 0, "fail"],
    ["not readable", {}, undefined, "inconclusive"],
  ] as const)("checks the gossip key file: %s", (_what, file, gossipKeyBytes, expected) => {
    expect(verdict(checkGossipKeyFile(env, withFile(gossip, file, { gossipKeyBytes })))).toBe(expected);
  });

  test.each([
    ["60 days left", "open", "2026-03-02T00:00:00Z", "pass"],
    ["a second less", "open", "2026-03-01T23:59:59Z", "fail"],
    ["no certificate in the file", "open", undefined, "fail"],
    ["before foundation", "absent", undefined, "pass"],
    ["hidden", "hidden", undefined, "inconclusive"],
  ] as const)("checks the Nomad agent's certificate: %s", (_what, file, validTo, expected) => {
    const path = "/etc/nomad.d/tls/agent.pem";
    const certificates = new Map([[path, validTo === undefined ? [] : [{ validTo } as X509Certificate]]]);
    expect(
      verdict(
        checkNomadAgentCertificate(
          env,
          withFile(path, file === "open" ? {} : file, { certificates }),
          new Date("2026-01-01T00:00:00Z"),
        ),
      ),
    ).toBe(expected);
  });

  const registryFile = "/etc/nomad.d/registry.json";
  test.each([
    ["mode 0600, with an entry", {}, true, "pass"],
    ["mode 0644", { mode: 0o644 }, true, "fail"],
    ["without an entry", {}, false, "fail"],
    ["absent", "absent", undefined, "fail"],
    ["not readable", {}, undefined, "inconclusive"],
  ] as const)("checks the registry credentials file: %s", (_what, file, listed, expected) => {
    const dockerConfig = listed === undefined ? undefined : listed ? goodFacts.dockerConfig : {};
    expect(verdict(checkNodeRegistryCredentials(env, dataNode, withFile(registryFile, file, { dockerConfig })))).toBe(
      expected,
    );
  });

  test.each([
    ["answers", "pass"],
    ["fails", "fail"],
    ["absent", "fail"],
  ] as const)("a credential helper in the state '%s' gives the verdict %s", (state, expected) => {
    const credentialHelpers = new Map([["ecr-login", state]]);
    const helped = {
      ...env,
      images: {
        ...env.images,
        registry: {
          host: "registry.example.com",
          credentials: { delivery: "credential-helper" as const, helper: "ecr-login" },
        },
      },
    };
    expect(verdict(checkNodeRegistryCredentials(helped, dataNode, facts({ credentialHelpers })))).toBe(expected);
  });

  const now = new Date("2026-01-01T00:00:00Z");
  test.each([
    ["30 days left", "pass", ["2026-01-31T00:00:00Z"]],
    ["a second less", "fail", ["2026-01-30T23:59:59Z"]],
    ["a former one beside it", "pass", ["2025-06-01T00:00:00Z", "2030-01-01T00:00:00Z"]],
    ["none in the file", "fail", []],
  ])("the expiry check of a CA certificate (%s) gives the verdict %s", (_what, expected, ends) => {
    expect(
      verdict(
        checkCertificateExpiry(
          "/ca.pem",
          ends.map((validTo) => ({ validTo })),
          "mend",
          now,
        ),
      ),
    ).toBe(expected);
  });
});

describe("platform and programs", () => {
  test.each([
    ["x86_64 for amd64", "pass", {}],
    ["aarch64", "fail", { architecture: "aarch64" }],
    ["Darwin", "fail", { system: "Darwin" }],
    ["without unzip", "fail", { missingTools: ["unzip"] }],
    ["QEMU's default CPU", "fail", { cpuFlags: "sse sse2 pni cx16 lahf_lm".split(" ") }],
    ["x86-64-v2 without AVX", "pass", { cpuFlags: "pni ssse3 cx16 sse4_1 sse4_2 popcnt lahf_lm".split(" ") }],
    ["unreadable CPU flags", "inconclusive", { cpuFlags: [] }],
  ])("the platform check of a node (%s) gives the verdict %s", (_what, expected, change) => {
    expect(verdict(checkNodePlatformAndTools(env, facts(change)))).toBe(expected);
  });

  test.each([
    ["20.10.0", false, [], "pass"],
    ["20.10.24+dfsg1", false, [], "pass"],
    ["19.03.15", false, [], "fail"],
    ["27.3.1", true, [], "fail"],
    ["27.3.1", true, ["registry.example.com"], "pass"],
  ])(
    "Docker %s (registry uses plain HTTP: %p, insecure-registries: %p) gives the verdict %s",
    (version, plainHttp, insecureRegistries, expected) => {
      expect(
        verdict(
          checkDockerDaemon(env, facts({ docker: { state: "answers", version, insecureRegistries } }), plainHttp),
        ),
      ).toBe(expected);
    },
  );

  test("a plain HTTP registry passes the Docker check if a CIDR range in insecure-registries contains its address, and fails otherwise", () => {
    const at = (host: string, insecureRegistries: readonly string[]) =>
      verdict(
        checkDockerDaemon(
          { images: { ...env.images, registry: { ...env.images.registry, host } } },
          facts({ docker: { state: "answers", version: "27.3.1", insecureRegistries } }),
          true,
        ),
      );
    expect([
      at("100.127.0.41:5000", ["100.127.0.0/24"]),
      at("100.127.1.41:5000", ["100.127.0.0/24"]),
      at("registry.example.com", ["100.127.0.0/24"]),
    ]).toEqual(["pass", "fail", "fail"]);
  });

  test("Docker installed as a snap fails the check, and the fix says to remove the snap", () => {
    const docker = { state: "answers", version: "28.4.0", insecureRegistries: [], isSnap: true } as const;
    const outcome = checkDockerDaemon(env, facts({ docker }), false);
    expect([verdict(outcome), fix(outcome)]).toEqual(["fail", expect.stringContaining("snap remove docker")]);
  });

  test("a missing or unresponsive Docker daemon fails, and denied access is inconclusive", () => {
    expect(verdict(checkDockerDaemon(env, facts({ docker: { state: "absent" } }), false))).toBe("fail");
    expect(verdict(checkDockerDaemon(env, facts({ docker: { state: "silent", complaint: "no daemon" } }), false))).toBe(
      "fail",
    );
    expect(
      verdict(
        checkDockerDaemon(
          env,
          facts({ root: false, docker: { state: "silent", complaint: "permission denied" } }),
          false,
        ),
      ),
    ).toBe("inconclusive");
  });

  test("the SSH user must be able to become root; if it cannot, the fix gives the sudoers line", () => {
    expect(verdict(checkLoginHasRootAccess(dataNode, goodFacts))).toBe("pass");
    expect(fix(checkLoginHasRootAccess(dataNode, facts({ root: false })))).toContain("deploy ALL=(ALL) NOPASSWD: ALL");
  });
});
