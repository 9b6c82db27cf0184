/**
 * Builds the note that the wide diagram shows beside people and external systems: what they may reach, or what reaches
 * them.
 */
import type { PlatformModel } from "../model";
import type { FlowParticipant } from "../model/flows";
import { joinWithAnd } from "../shared-text";

export function describeReachability({ flows, parties }: PlatformModel, { id, kind }: FlowParticipant): string {
  const names = new Map(parties.map((party) => [party.id, party.label]));
  const calls = kind === "people";
  const byPorts = new Map<string, string[]>();
  for (const { from, to, ports } of flows.filter((flow) => (calls ? flow.from : flow.to) === id)) {
    const key = ports.join(" ");
    byPorts.set(key, [...(byPorts.get(key) ?? []), names.get(calls ? to : from)!]);
  }
  const parts = [...byPorts].map(([ports, others]) => `${joinWithAnd(others)}${ports ? ` on ${ports}` : ""}`);
  return parts.length ? `${calls ? "may reach" : "reached by"} ${parts.join("; ")}` : "";
}
