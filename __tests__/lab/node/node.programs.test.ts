import { execFileSync } from "node:child_process";
import { clusterNodes, type ClusterNode } from "../../../constructs/cluster/node";
import { nomadAgentConfig } from "../../../constructs/cluster/nomad-agent";
import { consulPaths, nomadPaths } from "../../../constructs/cluster/paths";
import { consulUnit, nomadUnit } from "../../../constructs/cluster/units";
import { wrapCommandWithLease, leaseTemplates } from "../../../constructs/jobs/worker-lease";
import { kvPaths } from "../../../contracts/kv";
import { hostVolume, VOLUME_JOBS, volumeFolder } from "../../../contracts/volumes";
import { loadEnvironment } from "../../../environments/load";
import { findOomKills } from "../../../runtime/guardian/oom-kills";
import { describeWithEngine, INNER_IMAGE, NodeContainer } from "./support/node-container";

// The image may have to be built, including its packages.
jest.setTimeout(600_000);

/** A server that answers every request with one word. It is in Perl, which Debian's smallest image includes. */
const SERVER = String.raw`use Socket; $SIG{TERM} = sub { exit 0 }; socket(S, PF_INET, SOCK_STREAM, 6); setsockopt(S, SOL_SOCKET, SO_REUSEADDR, 1); bind(S, sockaddr_in(80, INADDR_ANY)) or die; listen(S, 5); while (accept(C, S)) { sysread(C, $b, 4096); print C "HTTP/1.0 200 OK\r\n\r\nhello"; close C }`;

/** Returns the settings of the kernel that all containers share, without counters that change by themselves. */
const hostSettings = (): string =>
  execFileSync(
    "sh",
    [
      "-c",
      "cd /proc/sys && find kernel vm fs -type f ! -path '*/random/*' ! -name '*-nr' ! -name '*-state' " +
        "! -name ns_last_pid ! -name nr ! -path '*/quota/*' ! -path '*binfmt_misc*' | sort | " +
        "xargs grep -s '' || true",
    ],
    { encoding: "utf8" },
  );

const env = loadEnvironment("lab");

/**
 * Configures agents for a single-node cluster. Nomad has foundation's configuration without TLS, ACLs and workload
 * identities: the test is about the node that it runs on.
 */
function agents(address: string) {
  const node: ClusterNode = {
    ...clusterNodes(
      env,
      undefined,
      Object.fromEntries([...env.nodes, env.witness].map(({ name }) => [name, "ssh-ed25519 AAAA"])),
    )[0],
    address,
  };
  const [consul, nomad] = [consulPaths(env), nomadPaths(env)];
  const both = `127.0.0.1 ${address}`;
  return {
    files: {
      [consul.unit]: consulUnit(env, node),
      [nomad.unit]: nomadUnit(env, node),
      [consul.config]: JSON.stringify({
        server: true,
        bootstrap_expect: 1,
        data_dir: env.consul.dataDir,
        bind_addr: address,
        addresses: { http: both, dns: both },
        ports: { dns: 53 },
        skip_leave_on_interrupt: true,
      }),
      [nomad.config]: JSON.stringify({
        ...nomadAgentConfig(env, node, [node]),
        ...{ acl: undefined, tls: undefined, vault: undefined, consul: undefined },
      }),
      [consul.secrets]: "{}",
      [consul.gossip]: "{}",
      [nomad.secrets]: "{}",
      "/srv/web.json": JSON.stringify({ Job: job() }),
    },
    folders: [
      env.consul.configDir,
      env.nomad.configDir,
      env.consul.dataDir,
      env.nomad.dataDir,
      ...VOLUME_JOBS.map((job) => volumeFolder(env.nodes[0].volumesRoot, hostVolume(job))),
    ],
  };
}

function job() {
  const second = 1_000_000_000;
  return {
    ID: "web",
    TaskGroups: [
      {
        Name: "web",
        Networks: [{ Mode: "host", DynamicPorts: [{ Label: "http", To: 80, HostNetwork: "tailnet" }] }],
        RestartPolicy: { Attempts: 10, Interval: 600 * second, Delay: second, Mode: "delay" },
        Services: [
          {
            Name: "web",
            PortLabel: "http",
            Provider: "consul",
            Checks: [{ Type: "tcp", Interval: second, Timeout: second }],
          },
        ],
        Tasks: [
          {
            Name: "web",
            Driver: "docker",
            Config: { image: INNER_IMAGE, ports: ["http"], command: "perl", args: ["-e", SERVER] },
            Resources: { CPU: 50, MemoryMB: 64 },
          },
        ],
      },
    ],
  };
}

describeWithEngine("a node of the lab", () => {
  const node = new NodeContainer();
  let hostBefore: string;

  beforeAll(async () => {
    hostBefore = hostSettings();
    node.start();
    await node.booted();
  });
  afterAll(() => node.remove());

  test("starts sshd and Docker at boot, and changes no kernel setting (sysctl) of the host", () => {
    expect(node.sh("systemctl is-active ssh docker").out).toBe("active\nactive");
    expect(hostSettings()).toBe(hostBefore);
    expect(node.sh("docker info --format '{{.Driver}} {{.LiveRestoreEnabled}}'").out).toBe("overlay2 false");
    expect(node.sh("docker info --format '{{json .RegistryConfig.InsecureRegistryCIDRs}}'").out).toContain(
      "100.127.0.0/24",
    );
  });

  test("offers only the installed SSH host key, and allows login only by key, without platform variables in the session", () => {
    expect(node.device(`ssh-keyscan ${node.address} 2>/dev/null | cut -d' ' -f2`)).toBe("ecdsa-sha2-nistp256");
    expect(node.ssh("id -un")).toBe("root");
    expect(node.ssh('env | grep -cE "NOMAD|CONSUL|VAULT|AWS|GVFX" || true')).toBe("0");
    expect(() =>
      node.device(
        `ssh -o StrictHostKeyChecking=yes -o BatchMode=yes -i /dev/null -o IdentitiesOnly=yes root@${node.address} true`,
      ),
    ).toThrow(/Permission denied \(publickey\)/);
  });

  test("systemd restarts the node's Docker daemon after it is killed", async () => {
    const pid = () => node.sh("pgrep -x dockerd").out;
    const before = pid();
    node.sh("systemctl kill -s KILL --kill-whom main docker");
    await node.until(
      "another dockerd runs",
      () => node.sh("systemctl is-active docker").out === "active" && pid() !== before,
    );
    expect(node.sh("docker ps").code).toBe(0);
  });

  test("runs a container that publishes a port on its address, and pausing the node also pauses that container", () => {
    node.load(INNER_IMAGE);
    node.place("/srv/server.pl", SERVER);
    expect(
      node.sh(
        `docker run --detach --name web --publish ${node.address}:8099:80 --volume /srv/server.pl:/server.pl:ro ${INNER_IMAGE} perl /server.pl`,
      ).code,
    ).toBe(0);
    expect(
      node.device(`curl --silent --retry 10 --retry-all-errors --retry-delay 1 http://${node.address}:8099/`),
    ).toBe("hello");
    node.pause(true);
    expect(node.fetch(8099)).toBe("");
    node.pause(false);
    expect(node.fetch(8099)).toBe("hello");
  });

  test.each(["restart", "kill"] as const)(
    "boots again after docker %s, and starts its enabled systemd units",
    async (how) => {
      const took = node.restart(how);
      await node.booted();
      // Docker's grace period is ten seconds. The inner container that ignores its signal must not use it up.
      expect(took).toBeLessThan(9);
      expect(node.ssh("systemctl is-active ssh docker")).toBe("active\nactive");
      expect(node.sh("docker start web").code).toBe(0);
      expect(
        node.device(`curl --silent --retry 10 --retry-all-errors --retry-delay 1 http://${node.address}:8099/`),
      ).toBe("hello");
    },
  );

  describe("running real Consul and Nomad agents with the foundation stack's systemd units", () => {
    const port = () =>
      node.device(`dig +short +time=1 +tries=1 SRV web.service.consul @${node.address} | cut -d' ' -f3 || true`);
    const serves = () => /^\d+$/.test(port()) && node.fetch(port()) === "hello";

    beforeAll(() => {
      const { files, folders } = agents(node.address);
      node.sh(
        `mkdir -p ${folders.join(" ")} && useradd --system --user-group --no-create-home --shell /usr/sbin/nologin consul && chown consul:consul ${env.consul.dataDir}`,
      );
      for (const [path, content] of Object.entries(files)) node.place(path, content);
    });

    test("Consul runs as the user consul, answers DNS on port 53, and is sandboxed so that it cannot write to /etc or see /root", async () => {
      expect(
        node.sh("systemctl daemon-reload && systemctl enable --quiet consul nomad && systemctl restart consul"),
      ).toEqual({ code: 0, out: "" });
      await node.until(
        "Consul answers",
        () =>
          node.device(`dig +short +time=1 +tries=1 consul.service.consul @${node.address} || true`) === node.address,
      );
      expect(node.sh("ps -o user= -C consul").out).toBe("consul");
      // CAP_NET_BIND_SERVICE is bit 10.
      expect(
        node.sh("grep -E 'Cap(Eff|Bnd)|NoNewPrivs' /proc/$(pgrep -x consul)/status | tr -d '\\t' | tr '\\n' ' '").out,
      ).toBe("CapEff:0000000000000400 CapBnd:0000000000000400 NoNewPrivs:1");
      expect(node.sh("cd /proc/$(pgrep -x consul)/root && touch etc/x").out).toContain("Read-only file system");
      expect(node.sh("cd /proc/$(pgrep -x consul)/root && ls root").out).toBe("");
    });

    test("Nomad runs a job in the node's Docker, and another machine reaches the job through its Consul DNS name", async () => {
      expect(node.sh("systemctl restart nomad")).toEqual({ code: 0, out: "" });
      await node.until("Nomad's client is ready", () => node.sh("nomad node status").out.includes("ready"));
      expect(node.sh("nomad job run -json /srv/web.json")).toMatchObject({ code: 0 });
      expect(serves()).toBe(true);
    });

    /** Submits a job with one task, which is neither restarted nor rescheduled. */
    const submit = (ID: string, [command, ...args]: readonly string[], task: object) => {
      const Tasks = [
        { Name: ID, Driver: "docker", Config: { image: INNER_IMAGE, command, args, init: true }, ...task },
      ];
      const group = { Name: ID, Tasks, RestartPolicy: { Attempts: 0 }, ReschedulePolicy: { Attempts: 0 } };
      node.place("/srv/job.json", JSON.stringify({ Job: { ID, Type: "batch", TaskGroups: [group] } }));
      expect(node.sh("nomad job run -detach -json /srv/job.json")).toMatchObject({ code: 0 });
    };
    const allocationOf = (id: string) => JSON.parse(node.sh(`curl -s 127.0.0.1:4646/v1/job/${id}/allocations`).out)[0];

    test("a task is killed above its memory limit, and not below it", async () => {
      const allocate = (mib: number) => ["dd", "if=/dev/zero", "of=/dev/null", `bs=${mib}M`, "count=1"];
      submit("below", allocate(16), { Resources: { CPU: 50, MemoryMB: 64 } });
      submit("above", allocate(256), { Resources: { CPU: 50, MemoryMB: 64 } });
      const statuses = () => ["below", "above"].map((id) => allocationOf(id)?.ClientStatus);
      await node.until("both have ended", () => statuses().every((status) => /complete|failed/.test(status)));
      expect(statuses()).toEqual(["complete", "failed"]);
      expect(findOomKills(allocationOf("above"))).toMatchObject([{ task: "above" }]);
    });

    test("the worker is killed when its owner changes or the lease program is frozen, and killing the lease program leaves no worker process", async () => {
      const { workerOwner, workerLease } = kvPaths(env.nomad.namespace);
      const kv = (key: string, options = "") => node.sh(`curl -s ${options} 127.0.0.1:8500/v1/kv/${key}`).out;
      const isHeld = () => kv(workerLease).includes('"Session"');
      const worker = 'Bun.spawn(["setsid", "--fork", "sleep", "86400"]); setInterval(() => {}, 1_000);';
      const count = (command: string) => Number(node.sh(`pgrep -cfx '([^ ]*/)?${command}'`).out);
      const countProcesses = () => ({ worker: count("bun /local/worker.js"), detached: count("sleep 86400") });
      const startWorker = async () => {
        kv(workerOwner, "-X PUT -d nomad");
        await node.until("the worker runs", () => isHeld() && countProcesses().detached === 1);
        expect(countProcesses()).toEqual({ worker: 1, detached: 1 });
      };
      const alone = { ...env, lease: { ...env.lease, fallback: { enabled: false, reason: "one agent" } as const } };
      submit("worker", wrapCommandWithLease(["bun", "/local/worker.js"]), {
        User: "1000",
        Env: { CONSUL_HTTP_TOKEN: "unused" },
        Resources: { CPU: 200, MemoryMB: 256 },
        Templates: [...leaseTemplates(alone), { data: worker, destination: "local/worker.js" }].map(
          ({ data, destination }) => ({
            EmbeddedTmpl: data,
            DestPath: destination,
          }),
        ),
      });

      await startWorker();
      kv(workerOwner, "-X PUT -d legacy");
      await node.until("the lease is released", () => !isHeld());
      expect(countProcesses()).toEqual({ worker: 0, detached: 0 });

      await startWorker();
      expect(node.sh("pkill -STOP -f '^bun /local/worker-lease'").code).toBe(0);
      await node.until("the lease has expired", () => !isHeld());
      // The fence covers only the worker's own process (docs/design/worker.md).
      expect(countProcesses().worker).toBe(0);
      expect(node.sh("pkill -KILL -f '^bun /local/worker-lease'").code).toBe(0);
      await node.until("the task has ended", () => allocationOf("worker").ClientStatus === "failed");
      expect(countProcesses()).toEqual({ worker: 0, detached: 0 });
    });

    test("restarting the Nomad agent leaves its tasks' containers running", () => {
      const containers = node.sh("docker ps --quiet --no-trunc --filter name=web-").out;
      expect(containers).toMatch(/^[0-9a-f]{64}$/);
      expect(node.sh("systemctl restart nomad").code).toBe(0);
      expect(node.sh("docker ps --quiet --no-trunc --filter name=web-").out).toBe(containers);
    });

    test("after a restart of the node the job runs again", async () => {
      node.restart("restart");
      await node.booted();
      await node.until("the job answers by its name", serves);
      expect(node.sh("systemctl is-active consul nomad").out).toBe("active\nactive");
    });
  });
});
