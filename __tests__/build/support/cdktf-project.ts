/** The operator's files in a cdktf project that has installed the platform. */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

export const OWN_STACKS = ["app", "cutover", "data-plane", "extras", "foundation", "plain"];

export const OWN_FILES: Readonly<Record<string, string>> = {
  "main.ts": `import { Variable } from "@cdktf/provider-nomad/lib/variable";
import { TerraformOutput, TerraformStack } from "cdktf";
import { declareStacks, ExtensionStack, HclJob, runApp } from "tv-goldviewfx-platform";

runApp((app, environment) => {
  const stacks = declareStacks(app, environment);
  if (!Object.prototype.isPrototypeOf.call(TerraformStack, ExtensionStack)) throw new Error("cdktf is loaded twice");
  new Variable(stacks.app, "mine", { path: "mine", items: { environment: environment.name } });
  new HclJob(stacks.app, "whoami", { file: "whoami.nomad.hcl" });
  new ExtensionStack(app, "extras", { environment }).addDependency(stacks.app);
  new TerraformOutput(new TerraformStack(app, "plain"), "node", { value: environment.nodes[0].name });
});
`,
  "whoami.nomad.hcl": `job "whoami" {
  constraint {
    attribute = "\${node.class}"
    operator  = "!="
    value     = "witness"
  }
  group "whoami" {
    network {
      port "http" {
        to = 80
      }
    }
    service {
      provider = "nomad"
      port     = "http"
      check {
        type     = "tcp"
        interval = "10s"
        timeout  = "2s"
      }
    }
    task "whoami" {
      driver = "docker"
      config {
        image = "traefik/whoami@sha256:${"1".repeat(64)}"
        ports = ["http"]
      }
      resources {
        cpu    = 50
        memory = 64
      }
    }
  }
}
`,
  "gvfx.production.ts": `import { production } from "tv-goldviewfx-platform/environments/example";
import type { EnvironmentFile } from "tv-goldviewfx-platform/environments/schema";

const environment: EnvironmentFile = { ...production, services: { redis: { image: "redis:8", port: 6379 } } };
export default environment;
`,
  // Only compiled. The expected errors show that the types are not `any`.
  "imports.ts": `import { loadEnvironment } from "tv-goldviewfx-platform/environments/load.ts";
import shipped from "tv-goldviewfx-platform/environments/production";
import { synthesizeInPlace } from "tv-goldviewfx-platform/synth";
import { synthesizeEnvironment } from "tv-goldviewfx-platform/testing";

export const environment = loadEnvironment();
// @ts-expect-error
export const name: number = environment.nodes[0].name;
// @ts-expect-error
export const count: string | undefined = synthesizeEnvironment(shipped.name).jobs.api.groups[0].count;
// @ts-expect-error
synthesizeInPlace(shipped);
`,
};

export function writeFiles(folder: string, files: Readonly<Record<string, string>>): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
}
