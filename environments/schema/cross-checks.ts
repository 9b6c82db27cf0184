/**
 * Validation rules that span several sections of an environment. Each rule lists the sections that it needs, so an
 * error in one section does not hide errors in the others.
 */
import { isStoredInPostgres, POSTGRES_STORAGE_FLAGS } from "../../contracts/app-store";
import { findDuplicatePairErrors } from "../../contracts/markets";
import { BINANCE_BACKFILLS } from "../../contracts/binance";
import { listDeclaredServices } from "../../contracts/declared-services";
import { BACKEND_JOB_DB_POOL_SIZE } from "../../contracts/postgres";
import { convertIntervalToCron } from "../../contracts/schedule";
import { CLUSTER_PORTS } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import { validateDeclinedSafeguards } from "../safeguards";
import type { Environment } from "../schema";
import { validateAppDeclarations } from "./app-checks";
import { validateDataMoveSettings, validateMarketDataArchive } from "./data-move-checks";
import { validateLeaseTimings } from "../singleton/inequalities";
import { validateBackupSettings } from "./backup-checks";
import { validateCoverageWindows } from "./coverage-checks";
import { validateNomadAdoption, validateExistingConsulAgents } from "./layout-checks";
import { validateServicePorts } from "./service-ports";
import { validateServices } from "./service-checks";
import { validateStringFields, validateTuningSize } from "./text-checks";
import { validateOnlineLearningPair, validateApiAndWorkerUseSameDatabase, validateTuning } from "./tuning-checks";
import type { ValidationFinding } from "./finding";
import { isDisposableEnvironment, SANDBOX, type CrossCheck } from "../sandbox";

/** The section that selects a sandbox. While it is invalid, rules that differ for a sandbox cannot be judged. */
const SANDBOX_SECTION = SANDBOX ? [SANDBOX.name] : [];

/**
 * Returns the number of concurrent connections that Postgres must allow. The API counts twice, because a canary
 * deployment runs both versions.
 */
function requiredPostgresConnections(
  env: Pick<Environment, "dataPlane" | "replicas" | "binance" | "metrics" | "app" | "services">,
): {
  readonly total: number;
  readonly parts: Readonly<Record<string, number>>;
} {
  const { convexPool, appPool, backupConnections, reserve } = env.dataPlane.postgres;
  const backends = listDeclaredServices(env).filter(({ appImage }) => appImage === "backend");
  const pooled = backends.reduce(
    (sum, { name, replicas }) =>
      sum + replicas * Number(env.services![name].settings?.TIMESCALE_POOL_MAX ?? BACKEND_JOB_DB_POOL_SIZE),
    0,
  );
  const parts = {
    convex: convexPool,
    api: appPool * env.replicas.api * 2,
    worker: appPool,
    ...(env.binance ? { binance: BACKEND_JOB_DB_POOL_SIZE * (1 + BINANCE_BACKFILLS.length) } : {}),
    // Each run of a job in `app.jobs` uses one extra Postgres connection to hold its lock.
    ...(env.app?.jobs ? { jobs: (BACKEND_JOB_DB_POOL_SIZE + 1) * Object.keys(env.app.jobs).length } : {}),
    ...(pooled > 0 ? { services: pooled } : {}),
    ...(env.metrics ? { metrics: 1 } : {}),
    backup: backupConnections,
    reserve,
  };
  return { total: Object.values(parts).reduce((sum, n) => sum + n, 0), parts };
}

/** An allocation needs 20 s to start, and must then stay healthy for 10 s. */
const SHORTEST_HEALTHY_DEADLINE = Duration.seconds(30);

const CHECKS: readonly CrossCheck[] = [
  {
    needs: ["markets"],
    check: ({ markets }) =>
      findDuplicatePairErrors(markets).map((message) => ({
        path: "markets",
        message,
        example: { gold: ["XAUTUSDT"], crypto: ["BTC-USDT"] },
      })),
  },
  { needs: ["markets", "tuning"], check: validateOnlineLearningPair },
  { needs: ["tuning", "app"], check: validateTuning },
  { needs: ["dataMove", "tuning"], check: validateMarketDataArchive },
  { needs: ["app", "services"], check: validateAppDeclarations },
  { needs: ["services", "app", "images", "nodes"], check: validateServices },
  { needs: ["services", "ports", "metrics", "nodes", "witness", "consul", "legacy"], check: validateServicePorts },
  { needs: ["tuning"], check: validateApiAndWorkerUseSameDatabase },
  { needs: [], check: validateStringFields },
  { needs: ["declined", ...SANDBOX_SECTION], check: validateDeclinedSafeguards },
  { needs: ["tuning"], check: validateTuningSize },
  {
    needs: ["nodes", "witness"],
    check: ({ nodes, witness }) => {
      const all = [
        ...nodes.map((n, i) => ({ at: `nodes[${i}]`, name: n.name, address: n.tailnetAddress as string | undefined })),
        { at: "witness", name: witness.name, address: witness.tailnetAddress },
      ];
      return all.flatMap((node, i) => {
        const before = all.slice(0, i);
        const findings: ValidationFinding[] = [];
        if (before.some((other) => other.name === node.name))
          findings.push({
            path: `${node.at}.name`,
            message: `"${node.name}" is also the name of another node; node names must be unique`,
            example: `server-${i + 1}`,
          });
        if (node.address && before.some((other) => other.address === node.address))
          findings.push({
            path: `${node.at}.tailnetAddress`,
            message: `${node.address} belongs to another node too`,
            example: "100.64.0.12",
          });
        return findings;
      });
    },
  },
  {
    needs: ["nodes", "legacy"],
    check: (env) =>
      isDisposableEnvironment(env)
        ? []
        : [
            ...env.nodes.map((node, i) => ({ at: `nodes[${i}]`, ssh: node.ssh })),
            { at: "legacy.host", ssh: env.legacy.host.ssh },
          ].flatMap(({ at, ssh }) =>
            ssh.hostKey
              ? []
              : [
                  {
                    path: `${at}.ssh.hostKey`,
                    message: "is missing: any machine at that address would be trusted; set its public host key",
                    example: "ecdsa-sha2-nistp256 AAAA…",
                  },
                ],
          ),
  },
  ...(SANDBOX?.checks ?? []),
  {
    needs: ["vultr", "witness"],
    check: (env) => {
      const { vultr, witness } = env;
      const findings: ValidationFinding[] = [];
      if (!vultr.enabled && !witness.tailnetAddress)
        findings.push({
          path: "witness.tailnetAddress",
          message: "is missing, and Vultr does not create the witness: set the existing machine's address",
          example: "100.64.0.13",
        });
      if (!vultr.enabled && !witness.ssh.hostKey && !isDisposableEnvironment(env))
        findings.push({
          path: "witness.ssh.hostKey",
          message: "is missing, and Vultr does not create the witness: set its public host key",
          example: "ssh-ed25519 AAAA…",
        });
      if (vultr.enabled && witness.tailnetAddress)
        findings.push({
          path: "witness.tailnetAddress",
          message: "is set although Vultr creates the witness: its address is read back from the tailnet; remove it",
        });
      if (vultr.enabled && witness.tailnetName)
        findings.push({
          path: "witness.tailnetName",
          message:
            "names an existing machine, but Vultr would create another; remove it, or set vultr.enabled to false",
        });
      if (vultr.enabled && witness.ssh.hostKey)
        findings.push({
          path: "witness.ssh.hostKey",
          message: "is set although Vultr creates the witness: its host key is generated with it; remove it",
        });
      return findings;
    },
  },
  {
    needs: ["vultr", "tailnet"],
    check: ({ vultr, tailnet }) =>
      vultr.enabled && !tailnet.enabled
        ? [
            {
              path: "tailnet.enabled",
              message:
                "is false while Vultr creates the witness: it could never join; enable the tailnet, or disable vultr",
              example: true,
            },
          ]
        : [],
  },
  {
    needs: ["nodes", "dataPlane"],
    check: ({ nodes, dataPlane }) =>
      nodes.some((n) => n.name === dataPlane.node)
        ? []
        : [
            {
              path: "dataPlane.node",
              message: `"${dataPlane.node}" is not an app node; volumes can only be on one of ${nodes.map((n) => n.name).join(", ")}`,
              example: nodes[0].name,
            },
          ],
  },
  {
    needs: ["egress", "tailnet"],
    check: ({ egress, tailnet }) => {
      const others = egress?.exitNodes?.filter((exit) => exit !== "witness") ?? [];
      if (egress?.exitNodes && !tailnet.enabled)
        return [{ path: "egress.exitNodes", message: "lists exit nodes, but the tailnet is disabled: remove it" }];
      return others.length > 0 && tailnet.enabled && !tailnet.exitNodeTag
        ? [
            {
              path: "tailnet.exitNodeTag",
              message: `is missing: without the tag of ${others.join(" and ")} no rule allows egress through it`,
              example: "tag:exit-frankfurt",
            },
          ]
        : [];
    },
  },
  {
    needs: ["binance", "legacy"],
    check: ({ binance, legacy }) => {
      if (!binance) return [];
      const findings: ValidationFinding[] = [];
      if (!legacy.retired)
        findings.push({
          path: "binance",
          message:
            "is set before legacy is retired (legacy.retired): it writes into the database that a data move fills and compares, so the move would fail; remove it until then",
        });
      try {
        convertIntervalToCron(binance.backfillEvery);
      } catch (error) {
        findings.push({ path: "binance.backfillEvery", message: (error as Error).message, example: "5m" });
      }
      return findings;
    },
  },
  {
    needs: ["marketDataRetention", "legacy", "tuning"],
    check: ({ marketDataRetention: retention, legacy, tuning }) =>
      retention === undefined
        ? []
        : [
            retention.hours < 24 && `${retention} is less than a day, and would delete almost all history permanently`,
            !legacy.retired &&
              "is set before legacy is retired (legacy.retired): it deletes rows that a data move compares; remove it until then",
            !isStoredInPostgres(tuning.worker, POSTGRES_STORAGE_FLAGS.marketData) &&
              `trims only Postgres, but tuning turns ${POSTGRES_STORAGE_FLAGS.marketData} off; remove it`,
          ].flatMap((message) => (message ? [{ path: "marketDataRetention", message }] : [])),
  },
  {
    needs: ["nodes", "rlServiceNode"],
    check: ({ nodes, rlServiceNode: node }) =>
      node === undefined || nodes.some(({ name }) => name === node)
        ? []
        : [
            {
              path: "rlServiceNode",
              message: `"${node}" is not an app node; jobs run only on ${nodes.map(({ name }) => name).join(", ")}`,
              example: nodes[0].name,
            },
          ],
  },
  {
    needs: ["nodes", "legacy"],
    check: ({ nodes, legacy: { host } }) => {
      if (host.node === undefined) return [];
      const node = nodes.find((n) => n.name === host.node);
      if (!node)
        return [
          {
            path: "legacy.host.node",
            message: `"${host.node}" is not an app node; omit it if legacy has its own machine`,
            example: nodes[0].name,
          },
        ];
      return node.tailnetAddress === host.tailnetAddress
        ? []
        : [
            {
              path: "legacy.host.tailnetAddress",
              message: `is ${host.tailnetAddress}, but ${host.node} has ${node.tailnetAddress}`,
              example: node.tailnetAddress,
            },
          ];
    },
  },
  {
    needs: ["legacy", "ports"],
    check: ({ legacy: { host, ports: legacy }, ports }) =>
      host.node === undefined
        ? []
        : Object.entries(legacy).flatMap(([name, number]) => {
            const taken = Object.entries(ports).find(([, other]) => other === number)?.[0];
            return taken
              ? [
                  {
                    path: `legacy.ports.${name}`,
                    message:
                      `${number} is the platform's port of ${taken} on the same address: ` +
                      `the gateway could not bind, or would forward to itself; move the legacy process to another port first, then set it here`,
                    example: number + 10_000,
                  },
                ]
              : [];
          }),
  },
  {
    needs: ["ports", "metrics"],
    check: ({ ports, metrics }) => {
      const taken = new Map<number, string>(Object.entries(CLUSTER_PORTS).map(([name, number]) => [number, name]));
      const own = Object.entries(ports).map(([name, number]) => [`ports.${name}`, name, number] as const);
      const all = [...own, ...(metrics ? [["metrics.port", "metrics", metrics.port] as const] : [])];
      return all.flatMap(([path, name, number]) => {
        const other = taken.get(number);
        taken.set(number, name);
        return other
          ? [
              {
                path,
                message: `${number} is also the port of ${other}; ports must be unique`,
                example: number + 10_000,
              },
            ]
          : [];
      });
    },
  },
  {
    needs: ["dataPlane", "replicas"],
    check: (env) => {
      const { total, parts } = requiredPostgresConnections(env);
      const max = env.dataPlane.postgres.maxConnections;
      const sum = Object.entries(parts)
        .map(([who, n]) => `${who} ${n}`)
        .join(" + ");
      return total <= max
        ? []
        : [
            {
              path: "dataPlane.postgres.maxConnections",
              message: `is ${max}, but ${sum} = ${total} connections can be open at once (the API twice, while a canary runs); raise it or lower a pool`,
              example: total,
            },
          ];
    },
  },
  { needs: ["dataPlane", "vault", ...SANDBOX_SECTION], check: validateBackupSettings },
  { needs: ["nodes", "witness", "consul"], check: validateExistingConsulAgents },
  { needs: ["nodes", "witness", "nomad"], check: validateNomadAdoption },
  { needs: ["coverage"], check: validateCoverageWindows },
  {
    needs: ["resources"],
    check: ({ resources }) =>
      Object.entries(resources).flatMap(([service, r]) =>
        r.memoryMax && r.memory.bytes > r.memoryMax.bytes
          ? [
              {
                path: `resources.${service}.memoryMax`,
                message: `${r.memoryMax} is below memory ${r.memory}`,
                example: String(r.memory),
              },
            ]
          : [],
      ),
  },
  {
    needs: ["nomad"],
    check: ({ nomad }) => {
      const findings: ValidationFinding[] = [];
      if (!nomad.certificateValidity.isLongerThan(nomad.certificateRenewal))
        findings.push({
          path: "nomad.certificateRenewal",
          message: `${nomad.certificateRenewal} is not shorter than certificateValidity ${nomad.certificateValidity}: every deploy would renew`,
          example: "60d",
        });
      if (!nomad.caValidity.isLongerThan(nomad.certificateValidity))
        findings.push({
          path: "nomad.caValidity",
          message: `${nomad.caValidity} is not longer than certificateValidity ${nomad.certificateValidity}: certificates would outlive their CA`,
          example: "3650d",
        });
      return findings;
    },
  },
  { needs: ["lease", "nomad"], check: validateLeaseTimings },
  { needs: ["dataMove", "lease", ...SANDBOX_SECTION], check: validateDataMoveSettings },
  {
    needs: ["lease", "consul", ...SANDBOX_SECTION],
    check: (env) => {
      const { consul } = env;
      const { fallback } = env.lease;
      const path = "lease.fallback.ca";
      if (!fallback.enabled) return [];
      if (fallback.ca && "file" in fallback.ca && !isDisposableEnvironment(env))
        return [
          {
            path: `${path}.file`,
            message:
              "is not allowed for real machines: their synth reads no files, to stay reproducible; set pem to the certificate's text",
          },
        ];
      if (fallback.ca || !consul.address.startsWith("https:")) return [];
      return [
        {
          path,
          message:
            `is missing: the Consul servers use HTTPS, and the worker could not verify their certificates; ` +
            `set the CA certificate from ${consul.caFile} on the nodes (consul.caFile)`,
          example: { pem: "-----BEGIN CERTIFICATE-----\nMIIB…\n-----END CERTIFICATE-----\n" },
        },
      ];
    },
  },
  {
    needs: ["rollout"],
    check: ({ rollout }) =>
      rollout.healthyDeadline.isLongerThan(SHORTEST_HEALTHY_DEADLINE)
        ? []
        : [
            {
              path: "rollout.healthyDeadline",
              message: `${rollout.healthyDeadline} is not longer than ${SHORTEST_HEALTHY_DEADLINE}: an allocation must start and then stay healthy for ten seconds`,
              example: "5m",
            },
          ],
  },
  {
    needs: ["consul"],
    check: ({ consul }) =>
      consul.aclsEnabled
        ? []
        : [
            {
              path: "consul.aclsEnabled",
              message:
                "is false: without ACLs anybody on the tailnet can take the worker's lease and move traffic; " +
                'turn them on in the existing servers (acl { enabled = true, default_policy = "deny" }), then set it',
              example: true,
            },
          ],
  },
  {
    needs: ["protect", "requireImageDigests"],
    check: ({ protect, requireImageDigests }) =>
      protect && !requireImageDigests
        ? [
            {
              path: "requireImageDigests",
              message: "is false while protect is true: a protected environment deploys no image without a digest",
              example: true,
            },
          ]
        : [],
  },
];

/** Runs every cross-check whose required sections are valid, and returns the findings. */
export function runCrossChecks(env: Partial<Environment>, invalidSections: ReadonlySet<string>): ValidationFinding[] {
  return CHECKS.filter(({ needs }) => needs.every((section) => !invalidSections.has(section))).flatMap(({ check }) =>
    check(env as Environment),
  );
}
