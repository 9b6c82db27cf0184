import type { BuildOptions, BuildResult } from "esbuild";
import type { Script } from "node:vm";
export class SourceError extends Error {}
export function compileSources(
  options: BuildOptions & { absWorkingDir: string },
): BuildResult<{ write: false; metafile: true }>;
export function createModuleScript(text: string, file: string, cachedData?: Buffer): Script;
export function runModuleScript(script: Script, file: string, map: () => string): unknown;
