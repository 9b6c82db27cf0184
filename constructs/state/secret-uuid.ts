/** A random UUID that Terraform never prints in a plan or apply. */
import { Bytes } from "@cdktf/provider-random/lib/bytes";
import { Fn, type TerraformResourceLifecycle } from "cdktf";
import type { Construct } from "constructs";

export interface SecretUuid {
  /** The UUID, as a Terraform expression. Sensitive. */
  readonly uuid: string;
  /** The UUID's random bytes in hex, which can be hashed to detect a change. Sensitive. */
  readonly hex: string;
}

/**
 * Creates a secret UUID from `random_bytes`. `random_uuid` would print its value, as its ID, in every plan and apply
 * (measured).
 */
export function secretUuid(scope: Construct, id: string, lifecycle?: TerraformResourceLifecycle): SecretUuid {
  const { hex } = new Bytes(scope, id, { length: 16, lifecycle });
  const part = (offset: number, length: number): string => Fn.substr(hex, offset, length);
  return { hex, uuid: [part(0, 8), part(8, 4), part(12, 4), part(16, 4), part(20, 12)].join("-") };
}
