/**
 * The cdktf context of a synth whose output is read but never deployed, as for snapshots and job files. Such a synth
 * ignores the files that gvfx's commands write: the image lock, the key rotation state and the CA certificate.
 */
import type { ImageLock } from "./images";

export const REVIEW_CONTEXT_KEY = "gvfx:review";

export interface ReviewContext {
  /** Replaces the environment's image lock. */
  readonly images: ImageLock;
}

/** Returns the review context of a construct's app, or undefined in a synth that can be deployed. */
export function findReviewContext(scope: {
  readonly node: { tryGetContext(key: string): unknown };
}): ReviewContext | undefined {
  return scope.node.tryGetContext(REVIEW_CONTEXT_KEY) as ReviewContext | undefined;
}
