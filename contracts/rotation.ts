/**
 * Tracks which generation of each cluster key is in use. A key that several machines share is rotated in three deploys:
 * accept the next generation, start using it, then retire the previous one.
 */
import * as z from "zod";
import { ProblemError } from "./problem";

/**
 * Keys that the foundation stack delivers to every node: the CA and the gossip key. During their rotation, the nodes
 * accept two generations.
 */
export const CLUSTER_WIDE_KEY_NAMES = ["authority", "gossipKey"] as const;
export type ClusterWideKeyName = (typeof CLUSTER_WIDE_KEY_NAMES)[number];

/** Rotation state of one key. Each rotation increases the key's generation number by one. */
export interface KeyRotationState {
  /** Generations of the key that the nodes accept: one, or two consecutive ones during a rotation. */
  readonly accepted: readonly number[];
  /** Generation number of the key in active use: the CA that signs certificates, or the key that encrypts gossip. */
  readonly used: number;
}

/** Rotation state of the cluster's CA, gossip key and management token. */
export type Rotation = Readonly<Record<ClusterWideKeyName, KeyRotationState>> & {
  /** Generation of the management token, the secret that bootstrapped the ACLs. Only one is valid at a time. */
  readonly managementToken: number;
};

/** Rotation state of a cluster whose keys have never been rotated. */
export const INITIAL_KEY_ROTATION_STATE: Rotation = {
  authority: { accepted: [1], used: 1 },
  gossipKey: { accepted: [1], used: 1 },
  managementToken: 1,
};

/** The three deploys of a rotation: accept the next generation, use it, and stop accepting the previous one. */
export const KEY_ROTATION_STEPS = ["accept", "use", "retire"] as const;
/** One of the three deploys of a key rotation. */
export type KeyRotationStep = (typeof KEY_ROTATION_STEPS)[number];

const generation = z.number().int().min(1);
const generationsSchema = z
  .strictObject({ accepted: z.array(generation).min(1).max(2), used: generation })
  .check(({ value: { accepted, used }, issues }) => {
    if (accepted.length === 2 && accepted[1] !== accepted[0] + 1)
      issues.push({
        code: "custom",
        input: accepted,
        path: ["accepted"],
        message: `${accepted.join(" and ")} are not consecutive; a rotation accepts a generation and the next one, for example [1, 2]`,
      });
    if (!accepted.includes(used))
      issues.push({
        code: "custom",
        input: used,
        path: ["used"],
        message: `${used} is used but not accepted: every node would refuse the others; use one of ${accepted.join(", ")}`,
      });
  });
const rotationSchema = z.strictObject({
  authority: generationsSchema,
  gossipKey: generationsSchema,
  managementToken: generation,
});

/**
 * Parses and validates a rotation file.
 * @param file the file's name, for error messages
 * @throws Error that lists every validation error
 */
export function parseRotation(text: string, file: string): Rotation {
  const parsed = rotationSchema.safeParse(tryParseJson(text));
  if (!parsed.success)
    throw new Error(
      `${file} is invalid, so the current generations of the cluster keys are unknown; nothing was done. gvfx rotate writes this file; restore it from git, or correct it:\n${z.prettifyError(parsed.error)}`,
    );
  return parsed.data;
}

const PEM_CERTIFICATES_PATTERN = /^(-----BEGIN CERTIFICATE-----\n[A-Za-z0-9+/=\n]+-----END CERTIFICATE-----\n)+$/;

/** Normalizes PEM text to LF line endings, with a trailing newline and no surrounding whitespace. */
export function normalizePem(text: string): string {
  return `${text.replace(/\s*[\r\n]\s*/g, "\n").trim()}\n`;
}

/**
 * Validates and normalizes the content of a CA file, which must contain only PEM certificates.
 * @param file the file's name, for error messages
 * @throws Error if it contains anything else, especially a private key
 */
export function parseCaFile(saved: string, file: string): string {
  const text = normalizePem(saved);
  if (text.includes("PRIVATE KEY"))
    throw new ProblemError(
      "private-key",
      { file },
      `${file} contains a private key and is committed: remove it from git and its history, and rotate the CA (gvfx rotate ca)`,
    );
  if (!PEM_CERTIFICATES_PATTERN.test(text))
    throw new ProblemError(
      "no-certificates",
      { file },
      `${file} must contain only PEM certificates, or Terraform cannot verify Nomad's TLS certificate; regenerate it: gvfx ca`,
    );
  return text;
}

/** Parses JSON, and returns undefined if the text is invalid. */
function tryParseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Returns the rotation step that is currently deployed, or undefined if no rotation is in progress. */
export function currentRotationStep({ accepted, used }: KeyRotationState): KeyRotationStep | undefined {
  return accepted.length === 1 ? undefined : used === accepted[0] ? "accept" : "use";
}

/** Returns the next rotation step and the generations that it deploys. "retire" completes the rotation. */
export function planNextRotationStep({ accepted, used }: KeyRotationState): {
  readonly step: KeyRotationStep;
  readonly generations: KeyRotationState;
} {
  const [first, second = first + 1] = accepted;
  if (accepted.length === 1) return { step: "accept", generations: { accepted: [first, second], used } };
  if (used === first) return { step: "use", generations: { accepted, used: second } };
  return { step: "retire", generations: { accepted: [second], used } };
}

/**
 * Returns a construct id with the generation as a suffix. Generation 1 has no suffix, so a cluster that was never
 * rotated keeps its ids.
 */
export function addGenerationSuffix(name: string, generationNumber: number): string {
  return generationNumber === 1 ? name : `${name}-${generationNumber}`;
}
