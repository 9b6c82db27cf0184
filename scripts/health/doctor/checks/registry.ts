/** Checks the image registry from this machine. node-registry.ts checks the nodes' credentials. */
import type { Environment } from "../../../../environments/schema";
import { registryCurlHint, type PullAccessResult } from "../../../systems/registry";
import type { DoctorCheck } from "../check";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import type { DoctorContext } from "../context";
import { checkService, type ServiceCheckTarget } from "../../../systems/service-check";

export const REGISTRY_CREDENTIALS_HINT = "docker login, or REGISTRY_USERNAME and REGISTRY_PASSWORD";

export function missingRegistryLoginResult(host: string): CheckOutcome {
  return inconclusiveOutcome(
    `not checked: this machine has no login for ${host}`,
    `docker login ${host}, or export REGISTRY_USERNAME=NAME REGISTRY_PASSWORD=PASSWORD`,
  );
}

export function registryChecks(env: Environment): DoctorCheck[] {
  const { host, credentials } = env.images.registry;
  const service = ({ credentials: { registryCa } }: DoctorContext): ServiceCheckTarget => ({
    name: "the registry",
    address: `https://${host}`,
    caVariable: "REGISTRY_CACERT",
    caGiven: registryCa !== undefined,
    checkCommand: registryCurlHint(host),
  });
  const check = (
    id: string,
    title: string,
    run: (context: DoctorContext) => Promise<CheckOutcome>,
    needs: readonly string[],
  ): DoctorCheck => ({
    id: `registry.${id}`,
    target: "Registry",
    title,
    needs,
    run: (context) =>
      checkService(service(context), () => run(context), id === "answers" ? undefined : "registry.answers"),
  });
  return [
    check("answers", "answers", checkRegistryReachable, [host]),
    check("pull", "images may be pulled", checkPullAccess, [
      host,
      ...(credentials.delivery === "none" ? [] : [REGISTRY_CREDENTIALS_HINT]),
    ]),
  ];
}

/** Returns the names of the app's image repositories in the environment's registry, without the host prefix. */
export function appRepositories({ images }: Pick<Environment, "images">): string[] {
  const prefix = `${images.registry.host}/`;
  return [images.backend, images.frontend, images.rlService]
    .filter((repository) => repository.startsWith(prefix))
    .map((repository) => repository.slice(prefix.length));
}

async function checkRegistryReachable({
  env,
  registry,
  credentials: { registryCa },
}: DoctorContext): Promise<CheckOutcome> {
  const { host, credentials } = env.images.registry;
  const { scheme, open } = await registry.state();
  if (scheme === "http" && credentials.delivery !== "none")
    return failedOutcome(
      "uses plain HTTP: the nodes would send it their password in the clear",
      `Enable TLS on the registry, or allow anonymous pulls (images.registry.credentials.delivery "none")`,
    );
  const ca =
    registryCa === undefined
      ? ""
      : ` (each node's Docker daemon needs the same CA in /etc/docker/certs.d/${host}/ca.crt)`;
  const way = scheme === "http" ? "plain HTTP (each node's Docker daemon must allow it)" : `TLS${ca}`;
  return passedOutcome(`${host}, ${way}, ${open ? "open" : "requires credentials"}`);
}

async function checkPullAccess({ env, registry, hasRegistryLogin }: DoctorContext): Promise<CheckOutcome> {
  const { host, credentials: delivery } = env.images.registry;
  const repositories = appRepositories(env);
  if (repositories.length === 0) return passedOutcome(`none of the app's images is on ${host}`);
  if (delivery.delivery !== "none" && !(await hasRegistryLogin())) return missingRegistryLoginResult(host);
  const verdicts = await Promise.all(
    repositories.map(async (repository) => ({ repository, verdict: await registry.checkPullAccess(repository) })),
  );
  return checkImagePullAccess(host, delivery.delivery === "none", verdicts);
}

export function checkImagePullAccess(
  host: string,
  open: boolean,
  verdicts: readonly { readonly repository: string; readonly verdict: PullAccessResult }[],
): CheckOutcome {
  const of = (verdict: PullAccessResult): string =>
    verdicts
      .filter((v) => v.verdict === verdict)
      .map((v) => v.repository)
      .join(", ");
  const refused = of("refused");
  if (refused && open)
    return failedOutcome(
      `${host} requires credentials to pull ${refused}, but the environment file configures anonymous pulls`,
      'Set images.registry.credentials in the environment file to how the nodes get them ("node-file" or "credential-helper")',
    );
  if (refused)
    return failedOutcome(
      `${host} does not let these credentials pull ${refused}`,
      `docker login ${host}; give the account pull access`,
    );
  const absent = of("no-such-repository");
  if (absent)
    return inconclusiveOutcome(`${host} has no ${absent} yet`, "Build and push the app's images: images/README.md");
  return passedOutcome(verdicts.map((v) => v.repository).join(", "));
}
