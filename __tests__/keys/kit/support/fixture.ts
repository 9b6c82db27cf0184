/** An operator's folder, and `gvfx kit` in it. */
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { Environment } from "../../../../environments/schema";
import { recoveryKitCommand, type RecoveryKitCommandDependencies } from "../../../../scripts/keys/kit/command";
import { parsed } from "../../../command/support/parsed";
import type { Said } from "../../../command/support/transcript";

export const NOW = new Date("2026-12-22T03:00:00Z");
export const FOUNDATION = ".gvfx/state/production/foundation.tfstate";

/** A double of a Terraform state, with the top-level fields of version 4. */
export const stateText = (serial: number, lineage = "a", id = "one"): string =>
  JSON.stringify({ version: 4, serial, lineage, outputs: {}, resources: [{ type: "terraform_data", name: id }] });

export function put(path: string, content: string | Uint8Array): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
}

/** Each test starts in an empty working folder, whose parent is private to it too. */
export function useEmptyFolder(): void {
  const began = process.cwd();
  let parent: string;
  beforeEach(() => {
    parent = realpathSync(mkdtempSync(join(tmpdir(), "kit-")));
    mkdirSync(join(parent, "clone"));
    process.chdir(join(parent, "clone"));
  });
  afterEach(() => {
    process.chdir(began);
    rmSync(parent, { recursive: true });
  });
}

export async function gvfxKit(
  environment: () => Environment,
  args: readonly string[],
  io: RecoveryKitCommandDependencies = {},
): Promise<Required<Said>> {
  const [out, errors]: string[][] = [[], []];
  const logError = (text: string): void => void errors.push(text);
  const defaults = { variables: {}, prompt: undefined, terminal: false, now: () => NOW };
  try {
    await parsed(
      recoveryKitCommand(environment, { write: (text) => out.push(text), logError, ...defaults, ...io }),
      args,
      logError,
    );
    return { written: out.join("\n"), errorOutput: errors.join("\n"), status: Number(process.exitCode ?? 0) };
  } finally {
    process.exitCode = undefined;
  }
}
