/** Reads the admin key of a local deployment of `npx convex dev` on the legacy host. */
import { z } from "zod";
import { quoteShellWord } from "../../../contracts/shell";
import { decodeTextBytes } from "../../../contracts/text-file";
import { parseJson } from "../../command/json";
import { BASE_SHELL_FUNCTIONS, markReadOnly, type ScriptRunner } from "./shell";

const deploymentConfigSchema = z.object({ adminKey: z.string(), deploymentName: z.string().optional() });

/**
 * Returns the admin key from the config.json of the `convex dev` deployment at `url`; undefined if there is none. The
 * Convex CLI keeps that file in the checkout; its older versions keep it in a folder per deployment in ~/.convex.
 * @param run runs a script in the checkout, as the login user
 */
export async function readConvexDevAdminKey(run: ScriptRunner, url: string): Promise<string | undefined> {
  const lines = await markReadOnly(run)(`${BASE_SHELL_FUNCTIONS}
name=$(curl -fs -m 30 ${quoteShellWord(`${url.replace(/\/+$/, "")}/instance_name`)} </dev/null) || exit 0
case "$name" in ''|*[!A-Za-z0-9_-]*) exit 0 ;; esac
for file in .convex/local/default/config.json "$HOME"/.convex/*convex-backend-state/"$name"/config.json; do
  [ ! -r "$file" ] || echo "config $name $(b64 <"$file")"
done`);
  for (const [kind, running, encoded = ""] of lines.map((line) => line.split(" "))) {
    if (kind !== "config") continue;
    const config = deploymentConfigSchema.safeParse(parseJson(decodeTextBytes(Buffer.from(encoded, "base64")))).data;
    if (config && (config.deploymentName ?? running) === running) return config.adminKey;
  }
  return undefined;
}
