/**
 * A first deploy on blank nodes with Vault and separate Consul servers: a fresh checkout, and a hand-written
 * environment file. The machines are a lab's; nothing else of the lab is used. existing-machines.e2e.test.ts covers the
 * other layout.
 */
import { spawn } from "node:child_process";
import { cpSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { production as example } from "../../environments/example";
import { labWithoutTailnet as labInput } from "../../lab/environments/lab";
import { loadEnvironment } from "../../environments/load";
import type { EnvironmentInput } from "../../environments/schema";
import { VaultClient } from "../../scripts/systems/vault";
import { readLabEndpointsAndCredentials, type LabApiEndpoint } from "../../lab/systems/credentials";
import { LabRegistry } from "../../lab/commands/registry";
import { synthesizeLab } from "../../lab/commands/terraform";
import { run } from "../../scripts/systems/run";
import { Terraform } from "../../scripts/systems/terraform/terraform";
import { applyFolder } from "../systems/terraform/support/apply-folder";
import { withRealMachines } from "../environments/support/real-machines";
import { describeUnless } from "../systems/terraform/support/terraform";
import { eventually, gvfxLab, inMachine, labMissing } from "./support/lab-fixture";

/**
 * This machine is not on a lab's tailnet. On a container network it reaches the machines by address, as an operator
 * does.
 */
const MACHINES = "lab-without-tailnet";
const environment = loadEnvironment(MACHINES);
const lab = environment.lab!;

const LINES = ["npm start", "npm run doctor", "npm run gvfx -- deploy", "npm run gvfx -- smoke"];

const checkout = mkdtempSync(join(tmpdir(), "gvfx-operator-"));
const agent = join(checkout, "agent.sock");
let sshAgent: ReturnType<typeof spawn> | undefined;

/**
 * Describes the lab's machines as an operator would describe existing ones: nothing comes from a lab's states, and
 * everything is pinned.
 */
function operatorsEnvironment(): EnvironmentInput {
  const { hostKeys, consul } = readLabEndpointsAndCredentials(environment);
  const { lab: _machines, ...input } = labInput;
  return {
    ...input,
    name: "production",
    protect: true,
    nodes: input.nodes.map((node) => ({ ...node, ssh: { ...node.ssh, hostKey: hostKeys[node.name] } })),
    witness: { ...input.witness, ssh: { ...input.witness.ssh, hostKey: hostKeys.witness } },
    legacy: {
      ...input.legacy,
      host: { ...input.legacy.host, ssh: { ...input.legacy.host.ssh, hostKey: hostKeys.legacy } },
    },
    nomad: {
      ...input.nomad,
      rotationFile: "environments/production.rotation.json",
      caFile: "environments/production.ca.pem",
    },
    lease: { ...input.lease, fallback: { enabled: true, ca: { pem: consul.caPem } } },
    dataPlane: {
      ...input.dataPlane,
      initializeEmptyVolumes: false,
      backup: {
        ...input.dataPlane.backup,
        clusterSnapshots: {
          consul: { permitted: false, reason: "not tried" },
          vault: { permitted: false, reason: "not tried" },
        },
      },
    },
    images: { ...input.images, lockFile: "environments/production.images.json" },
    // For the later data move: the example's structure with a different name.
    dataMove: { ...input.dataMove, app: withRealMachines(example.dataMove.app) },
    backend: { kind: "local", folder: ".gvfx/state/production" },
  } as EnvironmentInput;
}

function writeEnvironment(input: EnvironmentInput): void {
  writeFileSync(
    join(checkout, "environments", "production.ts"),
    `import type { EnvironmentInput } from "./schema";\n\nexport const production: EnvironmentInput = ${JSON.stringify(input, null, 2)};\n`,
  );
}

/**
 * Failures that are expected with machines in containers and the worker still on legacy. Every other check must pass.
 */
const EXPECTED: Readonly<Record<string, RegExp>> = {
  // This machine's disk may be slow.
  "npm run doctor": /^✗ fail +synchronous writes /,
  "npm run gvfx -- smoke": /^✗ fail +every pair has recent rows in every live feed /,
};

/** The credentials that README names, and no other. */
function credentials(): Readonly<Record<string, string | undefined>> {
  const { consul, vault } = readLabEndpointsAndCredentials(environment);
  const ca = join(checkout, "lab-ca.pem");
  writeFileSync(ca, consul.caPem);
  return {
    GVFX_ENV: undefined,
    CI: undefined,
    NO_COLOR: "1",
    SSH_AUTH_SOCK: agent,
    CONSUL_HTTP_TOKEN: consul.token,
    CONSUL_CACERT: ca,
    VAULT_TOKEN: vault!.token,
    VAULT_CACERT: ca,
    NOMAD_TOKEN: undefined,
    NOMAD_CACERT: undefined,
  };
}

/** Runs a command line on a terminal in the checkout, and answers every prompt with y. */
async function typed(line: string): Promise<string> {
  const token = line.endsWith("smoke")
    ? { API_TOKEN: await apiTokenOf(readLabEndpointsAndCredentials(environment).vault!) }
    : {};
  const said: string[] = [];
  const expected = EXPECTED[line];
  await run("sh", ["-c", `(while echo y; do sleep 1; done) 2>/dev/null | script -qec '${line}' /dev/null`], {
    cwd: checkout,
    env: { ...credentials(), ...token },
    accept: expected ? [0, 1] : [0],
    onLine: (text) => text.trim() !== "y" && said.push(text.trim()),
  });
  if (expected) expect(said.filter((text) => text.startsWith("✗ fail") && !expected.test(text))).toEqual([]);
  return said.join("\n");
}

async function apiTokenOf({ address, token, caPem }: LabApiEndpoint): Promise<string> {
  const secret = await new VaultClient(address, { ca: caPem }, token).readSecret(
    environment.vault!.kvMount,
    "app/api-token",
  );
  return String(secret?.fields.API_TOKEN);
}

describeUnless(process.env.GVFX_E2E_KEEP ? "GVFX_E2E_KEEP is set" : labMissing(), "an operator's first deploy", () => {
  beforeAll(async () => {
    await synthesizeLab(MACHINES);
    await applyFolder(new Terraform(environment), "lab");
    for (const file of (await run("git", ["ls-files"])).output.trim().split("\n"))
      cpSync(file, join(checkout, file), { recursive: true });
    symlinkSync(resolve("node_modules"), join(checkout, "node_modules"));
    sshAgent = spawn("ssh-agent", ["-D", "-a", agent], { stdio: "ignore" });
    // ssh-add exits 2 until the agent listens, then 1 while it has no key.
    await eventually(10, async () => {
      await run("ssh-add", ["-l"], { env: { SSH_AUTH_SOCK: agent }, accept: [1] });
    });
    await run("ssh-add", ["-"], {
      env: { SSH_AUTH_SOCK: agent },
      input: readLabEndpointsAndCredentials(environment).sshPrivateKey,
    });
    // Simulates images that an operator's own pipeline has pushed and pinned.
    const lockFile = join(checkout, "environments", "production.images.json");
    await new LabRegistry({ ...environment, images: { ...environment.images, lockFile } }, lab).distribute(
      () => undefined,
    );
  }, 900_000);

  afterAll(async () => {
    sshAgent?.kill();
    await gvfxLab("down");
    rmSync(checkout, { recursive: true, force: true });
  }, 300_000);

  test("doctor and deploy refuse a node with a hand-started Nomad and a job, and no file changes on any node", async () => {
    writeEnvironment(operatorsEnvironment());
    const shell = async (node: string, script: string) => (await inMachine(node, "sh", "-ec", script)).output;
    const job =
      'job "theirs" {\ntask "sleep" {\ndriver = "raw_exec"\nconfig {\ncommand = "/bin/sleep"\nargs = ["4242"]\n}\n}\n}';
    const agentPid = await shell("server-2", "setsid nomad agent -dev >/tmp/theirs.log 2>&1 & echo $!");
    const taskPid = () => shell("server-2", "pgrep -fx '/bin/sleep 4242'");
    const checksums = () =>
      Promise.all(
        ["server-1", "server-2", "witness"].map((node) =>
          shell(
            node,
            "find /etc /root /opt /srv /usr/local /var/cache /var/lib \\( -name docker -o -name containerd -o -path /var/lib/systemd \\) -prune " +
              "-o -type f -exec cksum {} + -o -print | sort",
          ),
        ),
      );
    const refused = async (...args: string[]) => {
      const lines: string[] = [];
      await run(process.execPath, ["scripts/gvfx.mjs", ...args], {
        cwd: checkout,
        env: credentials(),
        accept: [1],
        onLine: (line) => lines.push(line),
      });
      return lines.join("\n");
    };
    try {
      await eventually(60, async () => void (await shell("server-2", `echo '${job}' | nomad job run -detach -`)));
      await eventually(60, async () => void (await taskPid()));
      const before = [await checksums(), await taskPid()];
      const finding = `a running nomad agent (pid ${agentPid.trim()})`;
      const doctor = await refused("doctor", "--json");
      expect(doctor).toContain(finding);
      expect(doctor).not.toContain("held by the platform itself");
      expect(await refused("deploy", "foundation", "--yes")).toContain(finding);
      expect([await checksums(), await taskPid()]).toEqual(before);
    } finally {
      await shell(
        "server-2",
        `pid=${agentPid.trim()}; kill -INT $pid; while kill -0 $pid 2>/dev/null; do sleep 0.2; done`,
      );
    }
  });

  test("doctor, deploy and smoke succeed on blank nodes with no edit in between, and a second deploy changes nothing", async () => {
    writeEnvironment(operatorsEnvironment());
    for (const line of LINES) process.stderr.write(`$ ${line}\n${await typed(line)}\n`);
    expect(await typed("npm run gvfx -- deploy --yes")).not.toContain("Apply complete");
  }, 1_800_000);

  test("with only read access to Nomad and the nodes' SSH key, logs and exec work, and status reports no problem but the missing first backup", async () => {
    const output = ["-chdir=cdktf.out/stacks/foundation", "output", "-raw", "reader-token"];
    const NOMAD_TOKEN = (await run("terraform", output, { cwd: checkout })).output;
    const gvfx = (...args: string[]) =>
      run(process.execPath, ["scripts/gvfx.mjs", ...args], {
        cwd: checkout,
        env: { ...credentials(), NOMAD_TOKEN },
        accept: [0, 1],
      });
    expect(await gvfx("logs", "gvfx-api", "--tail", "1")).toMatchObject({
      status: 0,
      output: expect.stringMatching(/^[\w-]+\/api \| .+\n[\w-]+\/api \| .+$/m),
    });
    expect(await gvfx("exec", "gvfx-api", "--", "sh", "-c", "echo here; exit 1")).toEqual({
      status: 1,
      output: "here\n",
    });
    const { problems, unchecked } = JSON.parse((await gvfx("status", "--json")).output) as {
      problems: { what: string }[];
      unchecked: string[];
    };
    expect(unchecked).toEqual([]);
    expect(problems.filter(({ what }) => !what.startsWith("newest backup"))).toEqual([]);
  }, 60_000);
});
