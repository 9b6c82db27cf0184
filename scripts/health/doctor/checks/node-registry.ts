/**
 * Checks that Nomad's Docker driver on a node can log in to the registry. The check follows the driver's rules for
 * reading a Docker config file, which differ from Docker's own (Nomad's drivers/docker/utils.go).
 */
import type { Environment } from "../../../../environments/schema";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import { DOCKER_HUB_AUTH_KEY, registryFromAuthKey } from "../../../systems/docker-config";
import { DOCKER_HUB, canonicalRegistryName } from "../../../systems/registry";
import { GRANT_SUDO_FIX } from "../check";
import type { NodeFacts } from "../probe/facts";
import type { ProbedNode } from "../probe/plan";
import { findSecretFileProblem } from "./node-files";

export function checkNodeRegistryCredentials(
  { images }: Pick<Environment, "images">,
  node: ProbedNode,
  { files, dockerConfig, credentialHelpers }: NodeFacts,
): CheckOutcome {
  const { host, credentials } = images.registry;
  const helperOutcome = (helper: string, otherwise = ""): CheckOutcome => {
    const program = `docker-credential-${helper}`;
    const state = credentialHelpers.get(helper) ?? "absent";
    if (state === "answers") return passedOutcome(`${program} has a login for ${host}`);
    return failedOutcome(
      `cannot pull: ${program} ${state === "absent" ? "is not on root's PATH" : `gives root no login for ${host}`}`,
      `On ${node.name}: install ${program} into /usr/local/bin, and configure it for root${otherwise}`,
    );
  };
  if (credentials.delivery === "none") return passedOutcome(`${host} needs none, according to the environment`);
  if (credentials.delivery === "credential-helper") return helperOutcome(credentials.helper);

  const { path } = credentials;
  const isHub = canonicalRegistryName(host) === DOCKER_HUB;
  const key = isHub ? DOCKER_HUB_AUTH_KEY : host;
  const content = `{"auths":{"${key}":{"auth":"<base64 of user:password>"}}}`;
  const fix = `On ${node.name}, write ${path} with mode 0600: ${content}`;
  const wrong = findSecretFileProblem(path, files.get(path), fix);
  if (wrong) return wrong;
  if (dockerConfig === undefined) return inconclusiveOutcome(`${path} could not be read`, GRANT_SUDO_FIX);
  if (dockerConfig === "invalid")
    return failedOutcome(
      `cannot pull: ${path} is not a Docker config file (JSON in UTF-8, without a byte order mark)`,
      fix,
    );

  const { auths, credHelpers, credsStore } = dockerConfig;
  const entry =
    auths?.[key] ?? Object.entries(auths ?? {}).find(([k]) => !isHub && registryFromAuthKey(k) === host)?.[1];
  if (entry?.identitytoken)
    return failedOutcome(
      `cannot pull: ${path} has an identity token for ${host}, and Nomad sends only a password`,
      fix,
    );
  if (entry?.auth || entry?.password) return passedOutcome(`${path}, for ${host}`);
  // An `auths` entry without a password fails the check: Nomad's Docker driver uses it anyway, instead of calling a
  // credential helper.
  if (entry)
    return failedOutcome(
      `cannot pull: ${path} has no password for ${host}; docker login left it in a credential helper`,
      fix,
    );
  const helper = credHelpers?.[key] || credsStore;
  return helper
    ? helperOutcome(helper, `; or write ${path} as ${content}`)
    : failedOutcome(`cannot pull: ${path} has no entry for ${key}`, fix);
}
