/** Substitute for the RL model: a deterministic rule over the candles. It is not suitable for real trading. */
import { createHash } from "node:crypto";

/** Thrown by a handler to respond with an error status and FastAPI's `detail` body. */
export class HttpError extends Error {
  constructor(
    readonly status: 400 | 500,
    readonly detail: string,
  ) {
    super(detail);
  }
}

interface TrainedArtifact {
  readonly artifact_base64: string;
  /** sha256 of the artifact, hex. */
  readonly artifact_checksum: string;
  readonly artifact_size_bytes: number;
}

/** Returns a fake model artifact, which records the training parameters and identifies the double. */
export function createFakeModelArtifact(
  pair: string,
  windows: number,
  timesteps: number,
  seed: number | null,
): TrainedArtifact {
  const data = Buffer.from(JSON.stringify({ double: "rl-service", pair, windows, timesteps, seed }));
  return {
    artifact_base64: data.toString("base64"),
    artifact_checksum: sha256(data),
    artifact_size_bytes: data.length,
  };
}

/**
 * Verifies a model artifact.
 * @throws Error if its checksum does not match or this double did not create it
 */
export function verifyArtifact(data: Buffer, expectedChecksum: string | null | undefined): void {
  if (expectedChecksum && sha256(data) !== expectedChecksum) throw new Error("Artifact checksum mismatch");
  const made: unknown = (() => {
    try {
      return JSON.parse(data.toString("utf8"));
    } catch {
      return undefined;
    }
  })();
  if (typeof made !== "object" || made === null || (made as { double?: unknown }).double !== "rl-service")
    throw new Error("the model artifact was not created by this test double, which cannot run real models");
}

export interface ScoredSignal {
  readonly score: number;
  readonly confidence?: number | null;
}

/** Computes two of the app's model input features from candles, under the app's feature names. */
export function extractFeatures(
  closes: readonly number[],
  auxiliary: readonly ScoredSignal[],
): { price_change: number; aux_score: number } {
  const first = closes.at(0) ?? 0;
  const last = closes.at(-1) ?? 0;
  return {
    price_change: first === 0 ? 0 : (last - first) / first,
    aux_score: auxiliary.reduce((sum, s) => sum + s.score * (s.confidence ?? 1), 0),
  };
}

/** Maps a score to a trading action, with the app's thresholds (backend/rl-service/src/models/action_mapper.py). */
export function mapScoreToAction(
  score: number,
  threshold = 0.2,
): { action: "long" | "short" | "hold"; confidence_score: number } {
  return {
    action: score >= threshold ? "long" : score <= -threshold ? "short" : "hold",
    confidence_score: Math.min(1, Math.abs(score)),
  };
}

export function sha256(data: Buffer | string): string {
  return createHash("sha256").update(data).digest("hex");
}
