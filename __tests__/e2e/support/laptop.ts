/**
 * The lab's `operator` machine as an operator's laptop: a member of the tailnet with a fresh clone, Node, Terraform and
 * credentials.
 */
import { dirname } from "node:path";
import { containerName } from "../../../lab/constructs/names";
import { STACK_IDS } from "../../../contracts/stacks";
import { readAppCheckoutSettings, selectLocalImagesToPush } from "../../../lab/commands/app-source";
import { readHeadscaleApiKey, readLabEndpointsAndCredentials } from "../../../lab/systems/credentials";
import { run, type RunOptions, type RunResult } from "../../../scripts/systems/run";
import { Terraform } from "../../../scripts/systems/terraform/terraform";
import { environment } from "./lab-fixture";
import { log } from "./sequence";

const LAPTOP = containerName("operator");
const CLONE = "/home/operator/platform";
/** Stands in for a checkout of the app, with doubles of its Convex functions. */
export const APP_CHECKOUT = "/home/operator/tv-goldviewfx";
const PROFILE = "/home/operator/operator.sh";
const COMMIT_ALL = "git init -q; git add .; git -c user.name=lab -c user.email=lab@lab.internal commit -q -m start";

/** Pipes the output of a shell command on this machine into one on the laptop. */
const send = (from: string, to: string, input?: string) =>
  run("bash", ["-o", "pipefail", "-c", `${from} | docker exec --interactive ${LAPTOP} sh -ec "$0"`, to], { input });
const unpackIn = (folder: string): string => `mkdir -p ${folder}; tar -x --no-same-owner -C ${folder}`;

/** The laptop has no internet access, so it gets this machine's programs and packages. That needs Linux here. */
export async function prepareLaptop(): Promise<void> {
  await send("git ls-files -z | tar -c --null -T -", unpackIn(CLONE));
  await send("tar -c --exclude=node_modules/.cache node_modules", unpackIn(CLONE));
  await send(
    `tar -c -C ${dirname(dirname(process.execPath))} bin/node bin/npm bin/npx lib/node_modules/npm`,
    unpackIn("/usr/local"),
  );
  await send('cat "$(command -v terraform)"', "cat >/usr/local/bin/terraform; chmod +x /usr/local/bin/terraform");
  const terraform = new Terraform(environment);
  for (const stack of STACK_IDS) {
    await terraform.init(stack);
    await send(`tar -ch -C ${terraform.folder(stack)}/.terraform/providers .`, unpackIn("/home/operator/providers"));
  }
  await send(
    "cat",
    "cat >/home/operator/.terraformrc",
    'provider_installation {\n  filesystem_mirror {\n    path = "/home/operator/providers"\n  }\n}\n',
  );
  await send(
    "tar -c -C lab/convex-app .",
    `${unpackIn(APP_CHECKOUT)}; cd ${APP_CHECKOUT}; mkdir backend; touch bun.lock backend/package.json; echo .env >.gitignore; ${COMMIT_ALL}`,
  );
  await installDockerfileDoubles();
  await send("true", `cd ${CLONE}; ${COMMIT_ALL}`);

  const { consul, sshPrivateKey } = readLabEndpointsAndCredentials(environment);
  const profile = `export HOME=/home/operator SSH_AUTH_SOCK=/run/agent.sock CHECKPOINT_DISABLE=1 NO_COLOR=1 npm_config_update_notifier=false
export CONSUL_HTTP_TOKEN=${consul.token} TAILSCALE_API_KEY=${readHeadscaleApiKey()}
# The control server's CA.
export SSL_CERT_FILE=/etc/tailnet/ca.pem NODE_EXTRA_CA_CERTS=/etc/tailnet/ca.pem
cd ${CLONE}
`;
  await send("cat", `cat >${PROFILE}`, profile);
  await send("cat", `. ${PROFILE}; [ -S "$SSH_AUTH_SOCK" ] || ssh-agent -a "$SSH_AUTH_SOCK"; ssh-add -`, sshPrivateKey);
}

/** The real Dockerfiles download packages. Their doubles label the images that `lab up` has built with the commit. */
async function installDockerfileDoubles(): Promise<void> {
  const { backend, frontend, rlService } = selectLocalImagesToPush(
    environment.lab!,
    readAppCheckoutSettings(process.env),
  );
  await send(`docker save ${backend} ${frontend} ${rlService}`, "docker load");
  for (const [name, image] of Object.entries({ backend, frontend, "rl-service": rlService })) {
    const dockerfile = `FROM ${image}\nCOPY bun.lock /\nARG REVISION\nLABEL org.opencontainers.image.revision=$REVISION\n`;
    await send("cat", `cat >${CLONE}/images/${name}/Dockerfile`, dockerfile);
  }
}

/** Runs a shell line in the clone, without logging it. */
export function onLaptop(line: string, options: RunOptions = {}): Promise<RunResult> {
  return run("docker", ["exec", "--interactive", LAPTOP, "bash", "-c", `. ${PROFILE}; ${line}`], options);
}

/** Runs a shell line in the clone. @returns all that it printed, which is logged too */
export async function type(line: string, options: RunOptions = {}): Promise<string> {
  log(`$ ${line}`);
  const lines: string[] = [];
  await onLaptop(line, {
    ...options,
    onLine: (text) => {
      log(`  ${text}`);
      lines.push(text);
      options.onLine?.(text);
    },
  });
  return lines.join("\n");
}
