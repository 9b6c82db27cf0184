import type { Environment } from "../../../environments/schema";
import { previewCommand } from "../../../scripts/deploy/preview/command";
import { parsed } from "../../command/support/parsed";
import { expectTranscript } from "../../command/support/transcript";

/** Asserts that `gvfx preview` refuses an environment with the output of the transcript's scene. */
export async function expectRefused(
  scene: string,
  environment: () => Environment,
  changing?: Parameters<typeof expectTranscript>[3],
): Promise<void> {
  const [written, errorOutput]: string[][] = [[], []];
  const command = previewCommand(environment, { variables: {}, write: (text) => written.push(text) });
  await parsed(command, [], (text) => void errorOutput.push(text));
  const status = process.exitCode;
  process.exitCode = undefined;
  const said = { written: written.join("\n"), errorOutput: errorOutput.join("\n"), status };
  expectTranscript("preview", [], said, changing, scene);
}
