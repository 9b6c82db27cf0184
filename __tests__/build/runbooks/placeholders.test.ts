/** The runbooks' commands that print a placeholder's value, against a node's real files and a double of systemctl. */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { nodeBundle } from "../../../constructs/cluster/bundle";
import type { Environment } from "../../../environments/schema";
import { cluster, existing, secretsOf } from "../../cluster/support/cluster";

const SYSTEMCTL_DOUBLE = 'systemctl() { shift; for unit; do cat "./etc/systemd/system/$unit.service"; done; }';
const root = mkdtempSync(join(tmpdir(), "placeholders-"));
afterAll(() => rmSync(root, { recursive: true }));

describe.each([
  ["a new cluster", undefined],
  ["an adopted cluster", { clients: [] }],
])("on a node of %s with directories of its own", (_, adopt) => {
  const base = existing((input) => {
    input.nodes[0].volumesRoot = "/mnt/volumes";
  });
  const env: Environment = {
    ...base,
    nomad: { ...base.nomad, adopt, configDir: `${root}/nomad`, dataDir: "/opt/nomad/data" },
    consul: { ...base.consul, configDir: `${root}/consul`, dataDir: "/opt/consul" },
  };
  const { all, server1 } = cluster(env);

  beforeAll(() => {
    for (const { path, content } of nodeBundle(env, server1, all, secretsOf(server1))) {
      const file = path.startsWith(root) ? path : join(root, path);
      mkdirSync(dirname(file), { recursive: true });
      writeFileSync(file, content);
    }
  });

  function runPrintCommand(runbook: string): string[] {
    const [command] = /systemctl cat .+/.exec(readFileSync(`docs/runbooks/${runbook}.md`, "utf8"))!;
    const output = execFileSync("sh", ["-c", `${SYSTEMCTL_DOUBLE}; ${command}`], { cwd: root, encoding: "utf8" });
    return output.trimEnd().split("\n");
  }

  test.each(["node-loss", "off-site", "upgrade-postgres"])("%s prints VOLUMES_ROOT", (runbook) => {
    expect(runPrintCommand(runbook)).toEqual(["/mnt/volumes"]);
  });

  test("quorum-loss prints NOMAD_DIR and ADDRESS", () => {
    expect(runPrintCommand("quorum-loss")).toEqual([
      '  "data_dir": "/opt/nomad/data",',
      `  "bind_addr": "${server1.address}",`,
    ]);
  });

  test("upgrade-nomad-consul prints NOMAD_DIR and CONSUL_DIR", () => {
    expect(runPrintCommand("upgrade-nomad-consul")).toEqual([
      `${root}/nomad/agent.json:  "data_dir": "/opt/nomad/data",`,
      `${root}/consul/agent.json:  "data_dir": "/opt/consul",`,
    ]);
  });
});
