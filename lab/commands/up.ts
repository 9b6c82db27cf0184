/**
 * `gvfx lab up`: builds the images, and deploys the lab stack, the platform's and those of main.ts. Every step is idempotent,
 * so a repeated or interrupted run does only the remaining work.
 */
import { chmodSync, mkdirSync } from "node:fs";
import { getGvfxEnvValue } from "../../environments/load";
import { outputFolder } from "../../environments/output";
import type { Environment } from "../../environments/schema";
import { readLabEndpointsAndCredentials } from "../systems/credentials";
import {
  selectLocalImagesToPush,
  buildAppImages,
  listImagesBuiltFromCheckout,
  copyAppStartScriptToLegacyHost,
  type AppCheckoutSettings,
} from "./app-source";
import { TESTED_TAGS } from "../../contracts/images";
import { showNotice } from "../../scripts/command/notices";
import { seedExistingCluster } from "./existing-cluster";
import { checkLabPrerequisites } from "./prerequisites";
import { LabRegistry } from "./registry";
import { buildLegacyHostImageWithConvex, deployConvexFunctions } from "./real-convex";
import { connect } from "../../scripts/systems/connect";
import { run } from "../../scripts/systems/run";
import { LabSecrets } from "./secrets";
import { createLiveStepListReporter } from "./list-reporter";
import { createLogReporter } from "../../scripts/procedure/reporter";
import { runProcedure, type StepTiming } from "../../scripts/procedure/runner";
import type { RunnableProcedureStep, StepContext, ProcedureStepSequence } from "../../scripts/procedure/step";
import { synthesizeLab } from "./terraform";
import { deployStack } from "../../scripts/deploy/deploy";
import { orderStacks, readManifest, type StackGraph } from "../../scripts/systems/terraform/manifest";
import { Terraform, type StackId } from "../../scripts/systems/terraform/terraform";
import { performInitialWorkerHandover } from "./worker-owner";
import { createWorkerLeaseClients, buildLeaseCommandHints } from "../../scripts/worker/lease-access";
import type { CutoverSide } from "../../scripts/systems/sides";
import { findWorkersWithoutLease } from "../../scripts/systems/legacy/connect";
import { connectToLegacyHost } from "../../migration/systems/legacy-host";
import { connectToProcedureClaimStore } from "../../scripts/procedure/open-claims";
import { requireNoCrashLoopingContainer } from "./crash-loops";
import { isOwnStack } from "../../environments/sandbox";
import type { Lab } from "../environments/schema";

interface LabDeployOptions {
  /**
   * A checkout of the app, from which to build images that replace the lab's test doubles.
   * @default the test doubles are used
   */
  readonly appSource?: AppCheckoutSettings;
  /**
   * Where the worker should run: on Nomad or on the legacy host.
   * @default nomad in a new lab, otherwise unchanged
   */
  readonly owner?: CutoverSide;
  readonly terminal: boolean;
  readonly write: (line: string) => void;
}

/**
 * Builds and deploys the lab.
 * @returns how long each step took
 * @throws Error that names the failed step and the fix; completed steps are kept, and the next run resumes after them
 */
export async function deployLab(
  env: Environment,
  lab: Lab,
  { appSource, owner, terminal, write }: LabDeployOptions,
): Promise<StepTiming[]> {
  restrictStateFolder(env);
  const registry = new LabRegistry(env, lab, selectLocalImagesToPush(lab, appSource));
  const terraform = new Terraform(env);
  // On a terminal, show warnings as notices, because the live task list buffers ordinary output until it ends.
  const warn = terminal ? showNotice : write;
  const deploys = new Map<StackId, Promise<void>>();
  const readStacks = (): StackGraph => readManifest(outputFolder(env.name)) ?? {};
  const apply = async (stack: StackId, report: StepContext["report"]): Promise<void> => {
    // Deploy the lab stack even if a container is crash-looping, because that deploy may fix it.
    if (stack !== "lab") await requireNoCrashLoopingContainer();
    await deployStack(env, stack, { terraform, say: report, notify: write, warn }).catch(async (error: unknown) => {
      await requireNoCrashLoopingContainer().catch((crash: Error) => warn(crash.message));
      throw error;
    });
  };
  /** Deploys a stack once, after its dependencies. The cutover stack runs beside app, which it does not need. */
  const deployOnce = (stack: StackId, report: StepContext["report"]): Promise<void> => {
    const start = async (): Promise<void> => {
      for (const before of readStacks()[stack].dependencies)
        if (stack !== "cutover" || before !== "app") await deployOnce(before, report);
      await apply(stack, report);
    };
    if (!deploys.has(stack)) deploys.set(stack, start());
    return deploys.get(stack)!;
  };
  const deploy = (stack: StackId, title: string): RunnableProcedureStep => ({
    title: `${stack}: ${title}`,
    run: ({ report }) => deployOnce(stack, report),
  });

  const realConvex = appSource?.convex;
  const labImages = locallyBuiltImageNames(lab).filter((name) => !(realConvex && name === "legacy"));
  const prepare: ProcedureStepSequence = [
    { title: "Docker and tools", run: () => checkLabPrerequisites(env, lab) },
    {
      title: "images of the lab",
      run: async ({ report }) =>
        void (await run(process.execPath, ["lab/commands/images.mjs", ...labImages], {
          onLine: report,
          log: ".gvfx/lab/logs/images.log",
        })),
    },
    ...(appSource && listImagesBuiltFromCheckout(appSource).length > 0
      ? [
          {
            title: `images of the app at ${appSource.checkout}`,
            run: ({ report }: StepContext) => buildAppImages(env, appSource, report),
          },
        ]
      : []),
    { title: "official images", run: ({ report }) => registry.pullMissingImages(report) },
    ...(realConvex
      ? [
          {
            title: `image of the legacy host, with ${realConvex}`,
            run: ({ report }: StepContext) => buildLegacyHostImageWithConvex(realConvex, report),
          },
        ]
      : []),
  ];
  const firstImages: RunnableProcedureStep = {
    title: `images of the data plane to the registry, the first to ${env.dataPlane.node}`,
    run: ({ report }) => registry.distributeDataPlaneImages(report),
  };
  const allImages: RunnableProcedureStep = {
    title: "images of the app to the registry, all to both nodes",
    run: ({ report }) => registry.distribute(report),
  };
  const machines: ProcedureStepSequence = [
    deploy("lab", "network, nodes, Consul, OpenBao, registry"),
    ...(appSource
      ? [
          {
            title: "the app's start script to the legacy host",
            run: () => copyAppStartScriptToLegacyHost(env, appSource),
          },
        ]
      : []),
    deploy("foundation", "agents, TLS, ACLs, identities"),
    {
      title: "secrets in OpenBao",
      run: async () =>
        `${await new LabSecrets(env, readLabEndpointsAndCredentials(env).vault, readLabEndpointsAndCredentials(env).consul).fill()} paths written`,
    },
  ];
  const functions = (side: CutoverSide): readonly RunnableProcedureStep[] =>
    appSource?.convex
      ? [
          {
            title: `the functions of ${appSource.checkout} to ${side === "legacy" ? "legacy's" : "the platform's"} Convex`,
            run: ({ report }) => deployConvexFunctions(env, side, appSource.checkout, report),
          },
        ]
      : [];
  // The synth step runs again whenever new image digests are known, so that each stack is deployed with its images'
  // digests.
  const synth = { title: "synth", run: () => synthesizeLab(getGvfxEnvValue(env.name)) };
  const existing: ProcedureStepSequence = [
    deploy("lab", "network, machines with Consul and Nomad, registry"),
    { title: "third-party images to the registry", run: ({ report }) => registry.publish(report) },
    {
      title: "the operator's own jobs",
      run: () =>
        seedExistingCluster(
          env,
          readLabEndpointsAndCredentials(env).consul.token,
          `${env.images.haproxy}:${TESTED_TAGS.haproxy}`,
        ),
    },
  ];
  const dataPlane = [
    ...functions("legacy"),
    deploy("data-plane", "Postgres, the object store, Convex"),
    ...functions("nomad"),
  ];
  const platform: ProcedureStepSequence = [
    { parallel: [machines, [firstImages]] },
    // Transfer all images before any job is registered. On two cores, the load of a transfer can make Nomad lose its
    // leader, or make a job miss its `healthy_deadline`.
    allImages,
    synth,
    ...dataPlane,
    // Run `terraform init` for both stacks before deploying them in parallel. It rewrites providers in the shared
    // plugin cache, which fails while another stack's Terraform is using them.
    ...(["app", "cutover"] as const).map((stack) => ({
      title: `${stack}: providers`,
      run: ({ report }: StepContext) => terraform.init(stack, { say: report }),
    })),
    // Deploy the app and cutover stacks in parallel. Neither needs the other; only the next step, which hands the
    // trading worker to Nomad, needs both.
    {
      parallel: [
        [deploy("app", "api, frontend, rl-service, worker, gateway")],
        [deploy("cutover", "switches, guardian")],
      ],
    },
    {
      title: "the stacks of main.ts",
      async run({ report }) {
        const own = orderStacks(readStacks()).filter(isOwnStack);
        for (const stack of own) await deployOnce(stack, report);
        return own.join(", ") || "none";
      },
    },
    {
      title: "worker: its owner",
      run: ({ report }) => {
        const connection = connect(env, {});
        const { sources } = createWorkerLeaseClients(connection);
        return performInitialWorkerHandover(sources, {
          choice: owner,
          commands: buildLeaseCommandHints(env),
          claim: () => connectToProcedureClaimStore(connection, report).take("give-nomad"),
          stopLegacy: async () => {
            if ((await findWorkersWithoutLease(connection)).length > 0)
              await connectToLegacyHost(connection).stop("worker");
          },
          say: report,
        });
      },
    },
  ];
  const steps: ProcedureStepSequence = [...prepare, synth, ...(lab.existing ? existing : platform)];
  const reporter = terminal ? await createLiveStepListReporter(steps) : createLogReporter(write);
  return runProcedure({ steps }, { reporter });
}

/** Returns the names of the lab images that are built from this repository. */
function locallyBuiltImageNames({ images, sources, tailnet }: Lab): string[] {
  const all = [...Object.values(images), ...Object.values(sources), ...(tailnet ? [tailnet.control] : [])];
  return [...new Set(all.flatMap((image) => /^gvfx-lab\/([\w-]+):lab$/.exec(image)?.[1] ?? []))];
}

/**
 * Restricts the state folder to its owner. The states hold every secret of the lab, and Terraform writes them
 * world-readable.
 */
function restrictStateFolder({ backend }: Environment): void {
  if (backend.kind !== "local") return;
  mkdirSync(backend.folder, { recursive: true });
  chmodSync(backend.folder, 0o700);
}

/** Formats a table of which lab components are real and which are test doubles. */
export function formatLabComponentsTable(lab: Lab, appSource?: AppCheckoutSettings): string {
  const real = appSource
    ? listImagesBuiltFromCheckout(appSource).flatMap((image) => (image === "backend" ? ["api", "worker"] : [image]))
    : [];
  const doubles = ["api", "frontend", "rl-service", "worker"].filter((service) => !real.includes(service));
  const rows: readonly (readonly [string, string])[] = [
    ["Nomad, Consul", "real: mutual TLS, gossip encryption, ACLs with default deny"],
    [
      "Terraform, providers, the four stacks",
      `real, as in production; Vultr ${lab.tailnet ? "is" : "and tailnet are"} turned off`,
    ],
    ["SSH, systemd, node bundles", "real"],
    ["Vault", `OpenBao (${lab.images.openbao}), which speaks Vault's API`],
    ["Postgres, object store, HAProxy, registry, restic", "real"],
    [
      "tailnet",
      lab.tailnet
        ? "real: headscale, and tailscaled on every machine; split DNS is in headscale's configuration, and the policy's own tests are left out"
        : `a container network, ${lab.network.subnet}`,
    ],
    ["Vultr witness", `a container${lab.tailnet ? ", which joins by foundation's key" : ""}`],
    [
      "Convex",
      appSource?.convex
        ? `real (${appSource.convex}), with the functions of ${appSource.checkout}`
        : "double: its protocol, with data in the real Postgres and files in the real object store",
    ],
    ...(appSource && real.length > 0 ? [[real.join(", "), `real, built from ${appSource.checkout}`] as const] : []),
    ...(doubles.length > 0
      ? [
          [
            doubles.join(", "),
            "doubles: the app's environment, health checks, Bearer auth, ingestion and orders, against the exchange's double",
          ] as const,
        ]
      : []),
    [
      "legacy host",
      `double: the app's doubles as hand-started processes${appSource?.convex ? ", with the real Convex on SQLite" : ""}`,
    ],
    ["exchange, alert destination", "doubles"],
  ];
  const width = Math.max(...rows.map(([part]) => part.length));
  return rows.map(([part, is]) => `  ${part.padEnd(width)}  ${is}`).join("\n");
}

/** Formats the URLs of the lab's frontend, API and cluster services. */
export function formatLabUrls(env: Environment, lab: Lab): string {
  const on = (machine: string, port: number): string => {
    const entry = lab.published.find((p) => p.machine === machine && p.port === port);
    return entry ? `127.0.0.1:${entry.on}` : "not published";
  };
  const [first, second] = env.nodes.map((node) => node.name);
  return [
    `  frontend  http://${on(first, env.ports.frontend)}  http://${on(second, env.ports.frontend)}`,
    `  API       http://${on(first, env.ports.api)}  http://${on(second, env.ports.api)}`,
    `  Nomad     ${env.nomad.address}    Consul  ${env.consul.address}    OpenBao  ${env.vault?.operatorAddress}`,
    "  URLs, CAs and tokens: npm run gvfx -- lab open; state of everything: npm run gvfx -- lab status",
  ].join("\n");
}
