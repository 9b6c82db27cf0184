/** Reads the files that accompany an environment: the image lock, the key rotation state and Nomad's CA certificate. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { parseImageLock, UNPINNED_IMAGES, type ImageLock } from "../contracts/images";
import { ProblemError } from "../contracts/problem";
import { INITIAL_KEY_ROTATION_STATE, parseCaFile, parseRotation, type Rotation } from "../contracts/rotation";
import { readText } from "../contracts/text-file";
import { SOURCE_ROOT } from "./source-root";
import type { Environment } from "./schema";

/** Reads the environment's image digests from `images.lockFile`, or by default from the committed images.lock.json. */
export function readEnvironmentImageLock({ images }: Environment): ImageLock {
  return readImageLock(images.lockFile ?? join(SOURCE_ROOT, "images.lock.json"));
}

/**
 * Reads an image lock file. If the file does not exist, no image is pinned.
 * @throws Error that lists every invalid entry
 */
export function readImageLock(file: string): ImageLock {
  if (!existsSync(file)) return UNPINNED_IMAGES;
  let content: unknown;
  try {
    content = JSON.parse(readText(file));
  } catch (error) {
    throw new ProblemError(
      "no-json",
      { file },
      `${file} is not valid JSON (${(error as Error).message}), so the image digests are unknown\nFix: restore it from git`,
    );
  }
  return parseImageLock(content);
}

/**
 * Reads the key generations in use from the environment's rotation file.
 * @throws Error that lists every validation error
 */
export function readKeyRotationFile({ nomad: { rotationFile } }: Environment): Rotation {
  return existsSync(rotationFile) ? parseRotation(readText(rotationFile), rotationFile) : INITIAL_KEY_ROTATION_STATE;
}

/**
 * Reads Nomad's CA certificate as PEM, or returns undefined if its file does not exist.
 * @throws Error if the file contains anything but certificates
 */
export function readCaFile({ nomad: { caFile } }: Environment): string | undefined {
  return existsSync(caFile) ? parseCaFile(readText(caFile), caFile) : undefined;
}
