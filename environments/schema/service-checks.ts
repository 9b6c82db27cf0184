/** Validates the blocks of the `services` section. Their host ports are checked in service-ports.ts. */
import { posix } from "node:path";
import { DECLARED_SERVICE_PREFIX, parseSecretEntry } from "../../contracts/declared-services";
import { buildEnvContract } from "../../contracts/env";
import { APP_IMAGE_ROLES, UNPINNED_DIGEST, IMAGE_NAME_PATTERN } from "../../contracts/images";
import { SECRET_LIKE_NAME_PATTERN, SECRETS, buildSecretCatalog, type Secret } from "../../contracts/secrets";
import { TRADINGVIEW_COOKIES } from "../../contracts/tradingview";
import type { Environment } from "../schema";
import { findKeyError, findSettingError, MIN_MEMORY_MIB, WORKER_COMMAND } from "./app-checks";
import type { ValidationFinding } from "./finding";
import type { DeclaredService } from "./services";
import { findShellAndOrOperator, formatAsShellCommand, runsShell } from "./shell-syntax";

type Problem = readonly [field: string, message: string | false | undefined];

/** A DNS label has at most 63 characters, and the Consul name has a prefix. */
const MAX_NAME_LENGTH = 63 - DECLARED_SERVICE_PREFIX.length;
/** The memory that the container runtime needs to start a process. */
const MIN_CONTAINER_MEMORY_MIB = 16;
/** The folders that Nomad mounts into every container. */
const NOMAD_FOLDER = /^\/(alloc|local|secrets)(\/|$)/;
/** Values that switch a feature, as in ALLOW_EMPTY_PASSWORD. */
const SWITCH = /^(yes|no|true|false|0|1)$/i;

export function validateServices(env: Environment): ValidationFinding[] {
  // Not `env` itself, whose catalog would be cached before main.ts can change it.
  const catalog = buildSecretCatalog({ app: env.app, services: env.services });
  return Object.entries(env.services ?? {}).flatMap(([name, block]) =>
    [
      ...checkName(name),
      ...checkImage(env, block),
      ...checkPlacement(env, block),
      ...checkCommand(catalog, block),
      ...checkSecrets(env, block),
      ...checkSettings(env, catalog, block),
    ].flatMap(([field, message]) => (message ? [{ path: `services.${name}${field && `.${field}`}`, message }] : [])),
  );
}

function checkName(name: string): Problem[] {
  return [
    [
      "",
      name.length > MAX_NAME_LENGTH &&
        `is too long for a DNS name that starts with ${DECLARED_SERVICE_PREFIX}. Fix: use at most ${MAX_NAME_LENGTH} characters`,
    ],
    ["", name === "alloc" && "is a task name that Nomad reserves. Fix: use another name"],
  ];
}

function checkImage({ images }: Environment, { image, appImage, memory }: DeclaredService): Problem[] {
  const [, repository, , digest] = IMAGE_NAME_PATTERN.exec(image ?? "") ?? [];
  const role = APP_IMAGE_ROLES.find((it) => images[it] === repository);
  const minimum = appImage === "backend" ? MIN_MEMORY_MIB : MIN_CONTAINER_MEMORY_MIB;
  return [
    ["image", !image && !appImage && 'is missing. Fix: set image, such as "redis:8", or appImage'],
    ["image", image && appImage && "is set together with appImage, and a service runs one image. Fix: remove one"],
    ["image", role && `is the app's ${role} image, which releases pin. Fix: write appImage: "${role}" instead`],
    ["image", digest === UNPINNED_DIGEST && "has a digest of zeros, which no image has. Fix: remove the digest"],
    ["memory", memory.mib < minimum && `is too small to start the container. Fix: use at least ${minimum}MiB`],
  ];
}

function checkPlacement({ nodes }: Environment, block: DeclaredService): Problem[] {
  const { port, volume, replicas } = block;
  const path = volume && posix.normalize(typeof volume === "string" ? volume : volume.path);
  return [
    ...(["hostPort", "health", "reachableBy"] as const).map((field): Problem => [
      field,
      !port && [block[field] ?? []].flat().length > 0 && "needs a port. Fix: set port, or remove this field",
    ]),
    [
      "replicas",
      volume
        ? replicas > 1 && "is above 1, so two processes would write to the volume. Fix: remove replicas, or the volume"
        : port &&
          replicas > nodes.length &&
          `is above the number of app nodes, and each replica needs its port on a node. Fix: use at most ${nodes.length}`,
    ],
    [
      "volume",
      path &&
        (path === "/" || NOMAD_FOLDER.test(path)) &&
        `would hide ${path}, which the container needs. Fix: use the folder in which the program keeps its data`,
    ],
  ];
}

function checkCommand(catalog: readonly Secret[], { command, appImage, secrets = [] }: DeclaredService): Problem[] {
  if (!command)
    return [
      [
        "command",
        appImage === "backend" &&
          "is missing, so the image would start another API, which no halt covers. Fix: name the program",
      ],
    ];
  const text = command.join(" ");
  const useShell = `Fix: use sh -c: ${formatAsShellCommand(command)}`;
  const conditional = findShellAndOrOperator(command);
  const assigned = [...text.matchAll(/(?<![\w$-])([A-Z]\w*)=["']?([^\s"'$]+)/g)].find(([, key, value]) =>
    holdsSecret(catalog, key, value),
  );
  const unexpanded = secrets
    .map((entry) => parseSecretEntry(entry).variable)
    .find((variable) => !runsShell(command) && new RegExp(`\\$\\{?${variable}\\b`).test(text));
  return [
    appImage === "backend" &&
      WORKER_COMMAND.test(text) &&
      "starts the worker, of which only one may run. Fix: name another program",
    !/^\S+$/.test(command[0]) &&
      'starts with a word that is no program. Fix: list each word separately: ["bun", "run"]',
    conditional && `has the shell operator ${conditional}, but runs without a shell. ${useShell}`,
    assigned && `sets the secret ${assigned[1]} in plain text. Fix: name it in secrets`,
    unexpanded && `runs without a shell, so the text $${unexpanded} would be used in place of the secret. ${useShell}`,
  ].map((message) => ["command", message]);
}

function checkSecrets(env: Environment, { secrets = [], appImage }: DeclaredService): Problem[] {
  const entries = [...new Set(secrets)].map(parseSecretEntry);
  const contract = buildEnvContract(env);
  return entries.map(({ variable, field }, index): Problem => {
    const entry = contract.find(({ key }) => key === field);
    const keyError = findKeyError(field) || (appImage === "backend" && findKeyError(variable));
    const store = `store a new secret under another name: "${variable}:MY_${field}"`;
    return [
      "secrets",
      (keyError && `${findKeyError(field) ? field : variable} ${keyError}`) ||
        (entries.findIndex((other) => other.variable === variable) < index &&
          `sets ${variable} twice. Fix: remove one`) ||
        (entry && !entry.secret && `${field} is a setting of the app. Fix: move it to settings, or ${store}`) ||
        (!entry &&
          field !== TRADINGVIEW_COOKIES &&
          SECRETS.some((secret) => secret.field === field) &&
          `${field} is the platform's own secret, which no service may read. Fix: ${store}`),
    ];
  });
}

function checkSettings(
  env: Environment,
  catalog: readonly Secret[],
  { settings = {}, secrets = [], appImage }: DeclaredService,
): Problem[] {
  const contract = buildEnvContract(env);
  const findBackendError = (key: string, value: string): Problem[1] =>
    findKeyError(key) || (contract.some((entry) => entry.key === key) && findSettingError(key, value, contract));
  return Object.entries(settings).map(([key, value]) => [
    `settings.${key}`,
    (secrets.some((entry) => parseSecretEntry(entry).variable === key) && "is also in secrets. Fix: remove it here") ||
      (holdsSecret(catalog, key, value) &&
        "names a secret, which anyone who reads the job could see. Fix: move its name to secrets") ||
      (appImage === "backend" && findBackendError(key, value)),
  ]);
}

function holdsSecret(catalog: readonly Secret[], key: string, value: string): boolean {
  if (catalog.some(({ field }) => field === key)) return true;
  return SECRET_LIKE_NAME_PATTERN.test(key.toUpperCase()) && !SWITCH.test(value);
}
