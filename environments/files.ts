/** What an environment keeps in files of its own: the images' digests, which generations of its keys are in use, its authority. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { parseImageLock, UNPINNED_IMAGES, type ImageLock } from "../contracts/images";
import { ProblemError } from "../contracts/problem";
import { FIRST_GENERATIONS, parseAuthority, parseRotation, type Rotation } from "../contracts/rotation";
import { readText } from "../contracts/text-file";
import { SOURCES } from "./place";
import type { Environment } from "./schema";

/** The digests: the committed file's, or those of the environment's own, which pins nothing before it is written. */
export function imageLock({ images }: Environment): ImageLock {
  return readImageLock(images.lockFile ?? join(SOURCES, "images.lock.json"));
}

/** @returns what pins nothing, where there is no such file @throws Error that lists every wrong entry */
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

/** Which generations of the cluster's keys are in use, by the environment's file. @throws Error that lists what is wrong with it */
export function rotationOf({ nomad: { rotationFile } }: Environment): Rotation {
  return existsSync(rotationFile) ? parseRotation(readText(rotationFile), rotationFile) : FIRST_GENERATIONS;
}

/** PEM of the authority of Nomad's certificates, where the environment's file is there. @throws Error when it holds something else */
export function authorityOf({ nomad: { authorityFile } }: Environment): string | undefined {
  return existsSync(authorityFile) ? parseAuthority(readText(authorityFile), authorityFile) : undefined;
}
