/** Synthesizes the example environment with patches, waivers and jobs of the operator's own. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { App } from "cdktf";
import { parseJob } from "../../../constructs/guardrails/guardrails";
import type { ApiJob } from "../../../constructs/nomad/api";
import { production } from "../../../environments/example";
import { parseEnvironment } from "../../../environments/parse";
import type { Environment } from "../../../environments/schema";
import type { TerraformJson } from "../../../scripts/systems/terraform/manifest";
import { declareStacks, type PlatformStacks } from "../../../stacks/platform";
import { synthesizeGuarded } from "../../../synth";
import { pinned } from "../../jobs/support/example-environment";

export const environmentWith = (sections: object): Environment =>
  parseEnvironment("test", { ...production, ...sections });

export type Stacks = Readonly<Record<string, TerraformJson>>;

export function synthesizeWith(
  sections: object,
  extend: (stacks: PlatformStacks, app: App) => unknown = () => {},
): Stacks {
  const outdir = mkdtempSync(join(tmpdir(), "gvfx-extended-"));
  try {
    const app = new App({ outdir, stackTraces: false });
    extend(declareStacks(app, environmentWith(sections), pinned), app);
    synthesizeGuarded(app);
    return Object.fromEntries(
      Object.keys(app.manifest.stacks).map((id) => [
        id,
        JSON.parse(readFileSync(join(outdir, "stacks", id, "cdk.tf.json"), "utf8")) as TerraformJson,
      ]),
    );
  } finally {
    rmSync(outdir, { recursive: true, force: true });
  }
}

export const jobOf = (stack: TerraformJson, id: string): ApiJob =>
  parseJob(stack.resource!.nomad_job[id].jobspec) as ApiJob;

export const IMAGE = `traefik/whoami@sha256:${"a".repeat(64)}`;

/** A small job file. Each argument is added to the job, the group or the task. */
export const whoami = ({ job = "", group = "", task = "", image = IMAGE } = {}): string => `job "whoami" {
  ${job}
  group "web" {
    ${group}
    network {
      port "http" { to = 80 }
    }
    service {
      name = "whoami"
      port = "http"
      check {
        type     = "http"
        path     = "/health"
        interval = "5s"
        timeout  = "2s"
      }
    }
    task "whoami" {
      driver = "docker"
      ${task}
      config {
        image = "${image}"
        ports = ["http"]
      }
    }
  }
}
`;
