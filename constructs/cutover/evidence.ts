/** Reads the results of the cutover's required checks (gates) into Terraform. Each result is in one Consul key. */
import { DataConsulKeys } from "@cdktf/provider-consul/lib/data-consul-keys";
import type { TerraformResourceLifecycle } from "cdktf";
import { Construct } from "constructs";
import { kvPaths } from "../../contracts/kv";
import { GATES_THAT_RECORD_EVIDENCE, type EvidenceGate } from "../../contracts/evidence";

/** Reads the results of the cutover's checks (gates) from Consul, for use in Terraform preconditions. */
export class CutoverGateResults extends Construct {
  private readonly keys: DataConsulKeys;

  constructor(scope: Construct, id: string, props: { readonly namespace: string }) {
    super(scope, id);
    const folder = kvPaths(props.namespace).evidence;
    // A missing Consul key reads as "none", meaning that this cutover check (gate) has no result yet.
    this.keys = new DataConsulKeys(this, "gates", {
      key: GATES_THAT_RECORD_EVIDENCE.map((gate) => ({ name: gate, path: `${folder}/${gate}`, default: "none" })),
    });
  }

  /**
   * Returns a Terraform precondition that requires the latest result of a cutover check (gate) to be `pass`.
   * @param what the guarded change, for the error message
   */
  requires(gate: EvidenceGate, what: string): NonNullable<TerraformResourceLifecycle["precondition"]> {
    return [
      {
        condition: `\${${this.keys.fqn}.var["${gate}"] == "pass"}`,
        errorMessage:
          `${what} needs the evidence of gate "${gate}", whose verdict is not pass. ` +
          `Terraform would otherwise remove the rollback path before the new system is verified. ` +
          `Run the cutover to that gate (docs/architecture.md, section Cutover), or revert this change to the environment file.`,
      },
    ];
  }
}
