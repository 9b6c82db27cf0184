/** The real Nomad, with an adopted server's TLS settings. It runs in a network namespace that has only loopback. */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { clusterNodes } from "../../constructs/cluster/node";
import { nomadAgentConfig } from "../../constructs/cluster/nomad-agent";
import { parseEnvironment } from "../../environments/parse";
import { buildInspectRpcScript, inspectRpc } from "../../scripts/deploy/adopt/plaintext-rpc";
import { checkRpcRequiresTls } from "../../scripts/health/doctor/checks/adoption";
import { colocated } from "../environments/support/colocated";
import { makeCertificates } from "../health/doctor/doubles/certificates";
import { missingProgram } from "../keys/secrets/support/dev-servers";
import { describeUnless } from "../systems/terraform/support/terraform";

const missing = (): string | undefined =>
  missingProgram("nomad") ??
  (spawnSync("unshare", ["--net", "true"]).status === 0 ? undefined : "namespaces cannot be created");

/** Inspects the port before Nomad starts, and then with an idle connection, which stands for a client. */
const SCENARIO = `ip link set lo up
sh inspect.sh >stopped
nomad agent -config=agent.json >log 2>&1 &
trap "kill -KILL $!" EXIT
until curl -sk --noproxy '*' -o /dev/null https://127.0.0.1:4646/v1/agent/health; do
  kill -0 $! || { cat log >&2; exit 1; }
  sleep 0.2
done
exec 3<>/dev/tcp/127.0.0.1/4647
sh inspect.sh | cat stopped - `;

describeUnless(missing(), "RPC of an adopted server", () => {
  test.each([
    ["without other clients", { nomad: { ...colocated.nomad, adopt: { clients: [] } } }, "tls", "pass", []],
    ["with other clients, and no choice", { declined: undefined }, "tls", "pass", []],
    ["with TLS declined", {}, "plaintext", "fail", ["127.0.0.1"]],
  ])(
    "%s",
    async (_, changes, accepted, verdict, clients) => {
      const env = parseEnvironment("production", { ...colocated, ...changes });
      const nodes = clusterNodes(env);
      const address = "127.0.0.1";
      const tls = nomadAgentConfig(env, nodes[0], nodes).tls as object;
      const cwd = mkdtempSync(join(tmpdir(), "gvfx-"));
      const config = {
        data_dir: join(cwd, "data"),
        bind_addr: address,
        advertise: { http: address, rpc: address, serf: address },
        disable_update_check: true,
        server: { enabled: true, bootstrap_expect: 1 },
        tls: { ...tls, ca_file: "ca", cert_file: "cert", key_file: "key" },
      };
      const files = {
        ...makeCertificates(),
        "agent.json": JSON.stringify(config),
        "inspect.sh": buildInspectRpcScript(address),
      };
      try {
        for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);
        const output = execFileSync("unshare", ["--net", "bash", "-ec", SCENARIO], { cwd, timeout: 100_000 });
        const [stopped, ...running] = output.toString().trim().split("\n");
        expect([stopped, running[0]]).toEqual(["rpc unknown", `rpc ${accepted}`]);

        const inspect = (lines: string[]) =>
          inspectRpc(
            env,
            () => ({}) as never,
            {},
            async () => lines,
          );
        const found = await inspect([...running, `peer ${env.witness.tailnetAddress}`]);
        expect([checkRpcRequiresTls(found).verdict, found.clients]).toEqual([verdict, clients]);
        expect(checkRpcRequiresTls(await inspect([stopped])).verdict).toBe("inconclusive");
      } finally {
        rmSync(cwd, { recursive: true });
      }
    },
    120_000,
  );
});
