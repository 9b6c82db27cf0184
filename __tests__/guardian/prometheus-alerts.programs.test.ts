/** The guardian reads the platform's rules from the real Prometheus. Its one scrape target is a double. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { alertRules, ruleFile } from "../../constructs/metrics/rules";
import { PrometheusAlertMonitor } from "../../runtime/guardian/prometheus-alerts";
import { environment } from "../jobs/support/example-environment";
import { describeUnless } from "../systems/terraform/support/terraform";
import { double } from "./support/doubles";
import { PageRecorder } from "./support/page-recorder";
import { waitUntil } from "../support/wait";

const missing = spawnSync("prometheus", ["--version"]).error && "prometheus is not on the PATH";

describeUnless(missing, "the real Prometheus", () => {
  test("an alert pages and is resolved, no route writes, and a dead Prometheus pages and resolves nothing", async () => {
    let connections = 9_999;
    const target = await double(() => ({ status: 200, body: `gvfx_postgres_connections ${connections}\n` }));
    const folder = mkdtempSync(join(tmpdir(), "gvfx-"));
    const scrape = { job_name: "postgres", static_configs: [{ targets: [new URL(target.url).host] }] };
    const config = {
      global: { scrape_interval: "500ms", evaluation_interval: "200ms" },
      rule_files: ["rules.json"],
      scrape_configs: [{ ...scrape, fallback_scrape_protocol: "PrometheusText0.0.4" }],
    };
    writeFileSync(join(folder, "prometheus.yml"), JSON.stringify(config));
    writeFileSync(
      join(folder, "rules.json"),
      JSON.stringify(ruleFile(environment)).replace(/"for":"\w+"/g, '"for":"0s"'),
    );
    const prometheus = spawn("prometheus", ["--web.listen-address=127.0.0.1:0"], { cwd: folder });
    const exited = once(prometheus, "exit");
    let output = "";
    prometheus.stderr.on("data", (chunk) => (output += chunk));
    try {
      const findAddress = () => /Listening on.* address=(\S+)/.exec(output)?.[1];
      const url = `http://${await waitUntil(findAddress, () => output, { ms: 30_000, everyMs: 100 })}`;
      let now = 0;
      const sent: string[] = [];
      const { pages } = new PageRecorder(
        () => now,
        ({ summary }) => sent.push(summary),
      );
      const rules = Object.fromEntries(alertRules(environment).map(({ alert }) => [alert, {}]));
      const monitor = new PrometheusAlertMonitor({ url, rules }, pages, () => now);
      const waitForMessage = async (count: number, stepMs = 1_000): Promise<string> => {
        const check = async () => ((now += stepMs), await monitor.check(), sent[count - 1]);
        return waitUntil(check, () => `${sent}\n${output}`, { ms: 30_000, everyMs: 100 });
      };

      expect(await waitForMessage(1)).toMatch(/^9999 of Postgres' \d+ connections are in use. gvfx status$/);
      connections = 1;
      expect(await waitForMessage(2, 10_000)).toMatch(/^Resolved: 9999 of Postgres/);
      const writes = ["-/quit", "-/reload", "api/v1/write", "api/v1/otlp/v1/metrics", "api/v1/admin/tsdb/snapshot"];
      for (const path of writes)
        expect(await (await fetch(`${url}/${path}`, { method: "POST" })).text()).toMatch(/enabled|disabled/);
      connections = 9_999;
      await waitForMessage(3);
      prometheus.kill("SIGKILL");
      await exited;
      expect(await waitForMessage(4, 300_000)).toContain("Prometheus' rules cannot be read");
      expect(pages.list().map(({ id }) => id)).toEqual(["measured:ConnectionsUsedUp", "prometheus:unread"]);
    } finally {
      prometheus.kill("SIGKILL");
      await Promise.all([exited, target.close()]);
      rmSync(folder, { recursive: true });
    }
  }, 120_000);
});
