/** Reads the positions through each API replica, because the exchange sees each one's own IP address and clock. */
import { POSITIONS_PATH, POSITIONS_TIMEOUT_MS, type PositionsReading } from "../../contracts/positions";
import { describeError } from "../shared/errors";
import { sendHttpRequest, tryParseJson } from "../shared/http";
import type { AllocationWithPorts } from "../shared/nomad-types";
import { comparePositions, type PositionComparison } from "../shared/position-comparison";

export interface ReplicaPositionsResult {
  readonly allocation: string;
  readonly node: string;
  /** When the response arrived, by the guardian's steady clock. */
  readonly receivedAt: number;
  /** Absent if the replica returned no positions, or has no API key for the exchange. */
  readonly comparison?: PositionComparison;
  readonly hasNoKey?: boolean;
  /** Why the positions could not be read from the API replica. */
  readonly error?: string;
}

export const isPositionComparisonComplete = ({ errors }: PositionComparison): boolean =>
  Object.keys(errors).length === 0;

/** Requests the positions from one API replica, and compares them. Never throws: a failure is part of the result. */
export async function readPositionsFromReplica(
  { ID, NodeName, AllocatedResources }: AllocationWithPorts,
  { apiToken, exclude }: { apiToken: string; exclude: readonly string[] },
  steadyNow: () => number,
): Promise<ReplicaPositionsResult> {
  const finish = (result: Partial<ReplicaPositionsResult>): ReplicaPositionsResult => ({
    allocation: ID,
    node: NodeName ?? "an unknown node",
    receivedAt: steadyNow(),
    ...result,
  });
  const [port] = AllocatedResources?.Shared.Ports ?? [];
  if (!port) return finish({ error: "the API has no port" });
  try {
    const { status, text } = await sendHttpRequest(`http://${port.HostIP}:${port.Value}${POSITIONS_PATH}`, {
      headers: { authorization: `Bearer ${apiToken}` },
      timeoutMs: POSITIONS_TIMEOUT_MS,
    });
    if (status !== 200) return finish({ error: `the API answered ${status}` });
    const reading = tryParseJson<PositionsReading>(text);
    if (typeof reading?.hasKey !== "boolean") return finish({ error: "the API answered without a reading" });
    return finish(reading.hasKey ? { comparison: comparePositions(reading, exclude) } : { hasNoKey: true });
  } catch (error) {
    return finish({ error: `the API gave no reading: ${describeError(error)}` });
  }
}
