/** Reads a node's Docker config file without exposing its secrets. */
import { z } from "zod";
import { parseJson } from "../../../command/json";
import type { FactLines } from "./lines";

/** Shell functions that print the redacted Docker config, and test its credential helpers. */
export const DOCKER_CONFIG_PROBE = String.raw`
ask_helper() { # NAME
  if ! has "docker-credential-$1"; then state=absent
  elif printf '%s' "$registry_host" | bounded "docker-credential-$1" get 2>/dev/null | grep -q '"Secret": *"[^"]'; then state=answers
  else state=fails
  fi
  say credential_helper "$1|$state"
}

docker_config() {
  [ -z "$credential_helper" ] || ask_helper "$credential_helper"
  [ -n "$registry_file" ] && [ -f "$registry_file" ] && [ -r "$registry_file" ] || return 0
  config=$(flat <"$registry_file")
  # Only keys and punctuation pass, also when the file is not JSON.
  say docker_config "$(printf '%s\n' "$config" | grep -oE '"([^"\\]|\\.)*"( ?:)?|[^ ]' | sed -E '/^".*:$/b; /^([][{},]|"")$/b; s/^".+"$/"x"/; t
s/.*/1/' | tr -d '\n')"
  helpers=$(printf '%s\n' "$config" | grep -oE '"credsStore" ?: ?"[^"]*"|"credHelpers" ?: ?\{[^}]*\}' | paste -s -d , -)
  say docker_helpers "{$helpers}"
  printf '%s\n' "$helpers" | grep -oE ': ?"[A-Za-z0-9._-]+"' | tr -d ': "' | sort -u | while read -r name; do ask_helper "$name"; done
}
`;

const text = z.string().optional();
const authsSchema = z.object({
  auths: z.record(z.string(), z.object({ auth: text, password: text, identitytoken: text })).nullish(),
});
const helpersSchema = z.object({ credsStore: text, credHelpers: z.record(z.string(), z.string()).optional() });

export type DockerConfig = z.output<typeof authsSchema> & z.output<typeof helpersSchema>;
export type HelperState = "absent" | "fails" | "answers";

/** Parses the redacted Docker config from the probe's output. Returns undefined if the file could not be read. */
export function parseDockerConfig({ one }: FactLines): DockerConfig | "invalid" | undefined {
  const redacted = one("docker_config");
  if (redacted === undefined) return undefined;
  const auths = authsSchema.safeParse(parseJson(redacted)).data;
  const helpers = helpersSchema.safeParse(parseJson(one("docker_helpers") ?? "")).data;
  return auths && helpers ? { ...auths, ...helpers } : "invalid";
}
