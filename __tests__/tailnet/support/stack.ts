/** Stacks with nothing but a tailnet in them. */
import { Testing, TerraformStack } from "cdktf";
import { TailscaleProvider } from "../../../bindings/tailscale/provider";
import { Tailnet } from "../../../constructs/tailnet";
import { hasTailnet } from "../../../constructs/tailnet/policy";
import type { TailnetEnvironment } from "../../../constructs/tailnet/policy-types";
import { TerraformData } from "../../../constructs/state/terraform-data";
import { WitnessDevice } from "../../../constructs/tailnet/witness-device";
import { parseEnvironment } from "../../../environments/parse";
import { production, staging } from "../../../environments/example";
import type { EnvironmentInput } from "../../../environments/schema";
import type { TerraformFolder } from "../../systems/terraform/support/terraform";
import { colocated } from "../../environments/support/colocated";

export function tailnetEnvironment(input: EnvironmentInput): TailnetEnvironment {
  const environment = parseEnvironment(input.name, input);
  if (!hasTailnet(environment)) throw new Error(`${input.name} has no tailnet`);
  return environment;
}

type TailnetInput = Extract<EnvironmentInput["tailnet"], { enabled: true }>;

/** Production with other tailnet settings. */
export function productionWith(
  tailnet: Partial<TailnetInput>,
  rest: Partial<EnvironmentInput> = {},
): TailnetEnvironment {
  return tailnetEnvironment({
    ...production,
    ...rest,
    tailnet: { ...(production.tailnet as TailnetInput), ...tailnet },
  });
}

export const PRODUCTION = tailnetEnvironment(production);
export const COLOCATED = tailnetEnvironment(colocated);
export const STAGING = tailnetEnvironment(staging);

export interface Synthesized {
  readonly locals: Record<string, unknown>;
  readonly data: Record<string, Record<string, Record<string, unknown>>>;
  readonly resource: Record<string, Record<string, Record<string, unknown>>>;
}

/** Returns the synthesized stack. `machine` represents the witness's machine, and changes in place with its label. */
export function synthesize(
  environment: TailnetEnvironment,
  { baseUrl = "http://127.0.0.1:1", label = "first" } = {},
): Synthesized {
  const stack = new TerraformStack(Testing.app(), "foundation");
  new TailscaleProvider(stack, "tailscale", { baseUrl, apiKey: "tskey-api-double", tailnet: environment.tailnet.name });
  const tailnet = new Tailnet(stack, "tailnet", { environment });
  if (environment.witness.tailnetName) return JSON.parse(Testing.synth(stack, true)) as Synthesized;
  const machine = new TerraformData(stack, "machine", { input: { label }, dependsOn: [tailnet.policy] });
  const witness = new WitnessDevice(stack, "witness", {
    hostname: environment.witness.name,
    joinedAfter: tailnet.witnessAuthKeyCreatedAt,
    machineId: machine.id,
    dependsOn: [machine],
  });
  new TerraformData(stack, "certificate", { triggersReplace: { address: witness.address } });
  return JSON.parse(Testing.synth(stack, true)) as Synthesized;
}

/** Returns the stack's locals as a module, with variables instead of the live policy and devices. */
export function mergeModule(environment: TailnetEnvironment): unknown {
  const locals = JSON.stringify(synthesize(environment).locals)
    .replaceAll(/data\.tailscale_acl\.[\w-]+\.(json|hujson)/g, "var.$1")
    .replaceAll(/data\.tailscale_devices\.[\w-]+\.devices/g, "var.devices");
  return {
    variable: { json: { type: "string" }, hujson: { type: "string" }, devices: { default: [] } },
    locals: JSON.parse(locals),
    output: {
      policy: { value: "${local.tailnet_policy}" },
      wide: { value: "${local.tailnet_wide_rules}" },
      lapsing: { value: "${local.tailnet_lapsing_rules}" },
    },
  };
}

/**
 * Returns the outputs of a configuration without resources. A plan resolves them all; an apply would evaluate them
 * again.
 */
export async function plannedOutputs(folder: TerraformFolder): Promise<Record<string, unknown>> {
  let shown = "";
  for (const args of [["init"], ["plan", "-out=plan"], ["show", "-json", "plan"]]) {
    const { status, stdout, output } = await folder.run(...args);
    if (status !== 0) throw new Error(output);
    shown = stdout;
  }
  const { outputs } = (JSON.parse(shown) as { planned_values: { outputs: Record<string, { value: unknown }> } })
    .planned_values;
  return Object.fromEntries(Object.entries(outputs).map(([name, { value }]) => [name, value]));
}

/** The only resource or data source of a type. */
export function only(
  blocks: Record<string, Record<string, Record<string, unknown>>>,
  type: string,
): Record<string, unknown> {
  const found = Object.values(blocks[type] ?? {});
  if (found.length !== 1) throw new Error(`${found.length} of ${type}`);
  return found[0];
}
