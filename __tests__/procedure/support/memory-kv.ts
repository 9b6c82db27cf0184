/** An in-memory test double of one Consul key with check-and-set, and claims on it that use the test's clock. */
import { ProcedureClaimClient, type ProcedureClaimClientOptions } from "../../../scripts/procedure/claims";

export class MemoryKv {
  private index = 1;
  constructor(private readonly at: { value: string | undefined } = { value: undefined }) {}

  get value(): string | undefined {
    return this.at.value;
  }
  set value(text: string | undefined) {
    this.at.value = text;
    this.index += 1;
  }
  read = async () => (this.value === undefined ? undefined : { value: this.value, index: this.index });
  write = async (_: string, value: string, seen: { readonly index: number } | undefined) => {
    if ((this.value === undefined ? undefined : this.index) !== seen?.index) return false;
    this.value = value;
    return true;
  };
  remove = async (_: string, seen: { readonly index: number }) => {
    if (this.value === undefined || this.index !== seen.index) return false;
    this.value = undefined;
    return true;
  };
}

export const KEY = "gvfx/evidence/data-move.lock";

export function claimsIn(
  kv: ProcedureClaimClientOptions["kv"],
  by = "anna@laptop",
  options: Partial<ProcedureClaimClientOptions> = {},
): ProcedureClaimClient {
  let time = Date.parse("2026-02-01T12:00:00Z");
  const clock = { now: () => new Date(time), wait: async (ms: number) => void (time += ms) };
  return new ProcedureClaimClient({ kv, key: KEY, by, gvfx: "gvfx", clock, ...options });
}
