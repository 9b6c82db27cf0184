/** Implements the acceptance drills' interface against a real cluster. */
import { setTimeout as pause } from "node:timers/promises";
import { z } from "zod";
import { statefulHealthyDeadline } from "../../../constructs/jobs/stateful";
import { GATEWAY_HEALTH_PATH } from "../../../constructs/gateway/haproxy";
import { DEAD_NODE_DETECTION_TIMEOUT_MS } from "../../../contracts/keepalive";
import { Duration } from "../../../contracts/units";
import { request } from "../../systems/http";
import { createConvexQueryClient } from "../../systems/convex/queries";
import { resolveAppApiUrls, createBackfillConnections } from "../../data/backfill/backfill-access";
import { convexAddress } from "../../systems/convex/access";
import { createWorkerLeaseClients, buildLeaseCommandHints } from "../../worker/lease-access";
import { assessLease } from "../../worker/assess";
import { readLease } from "../../worker/read-lease";
import type { Connection } from "../../systems/connection";
import { ConsulCluster } from "../../systems/consul/cluster";
import { NomadOperatorClient } from "../../systems/nomad/operator";
import { frontendAddresses, rlServiceAddresses } from "../../health/acceptance/options";
import { createGatewayApiLoadTargets } from "./api-load";
import { selectHealthyAllocations } from "../../systems/consul/healthy-allocations";
import type { InferenceDrillCluster } from "./inference";
import { longestIngestionGap } from "./ingestion-gap";
import type { DrillFileStorageClient } from "./cluster";
import { sendAppRequest } from "../../systems/app/request";
import { callFunction, parseFunctionError } from "../../systems/convex/functions";

/** Response timeout. A slower response counts as a failed user request. */
const RESPONSE_TIMEOUT = Duration.seconds(15);
/** Timeout for an inference request. It exceeds `DEAD_NODE_DETECTION_TIMEOUT_MS`, so that the gateway's error arrives first. */
const INFERENCE_TIMEOUT = Duration.ms(DEAD_NODE_DETECTION_TIMEOUT_MS + 10_000);
/** Timeout for a gateway's liveness check. It is short, because a gateway responds at once even on a busy node. */
const LIVENESS_TIMEOUT = Duration.seconds(2);
/** Training steps for the inference model: enough to produce an artifact, whose quality does not matter. */
const MODEL_STEPS = 100;
/** A trained model, as a training run returns it and an inference request takes it. */
const modelSchema = z.object({ artifact_base64: z.string(), artifact_checksum: z.string() });
const TRAINING_TIMEOUT = Duration.minutes(20);

/**
 * Creates the clients and operations that the acceptance drills use.
 * @throws MissingCredential
 */
export function connectDrillCluster(connection: Connection, signal: AbortSignal): InferenceDrillCluster {
  const { env } = connection;
  // Draining a node requires the management token.
  const nomad = new NomadOperatorClient(connection.nomad("management"));
  const { addresses, token, transport } = connection.consul();
  const consul = new ConsulCluster(addresses, token, transport);
  const { data } = createBackfillConnections(connection, "nomad", signal);
  const lease = createWorkerLeaseClients(connection);
  const rl = new Map(rlServiceAddresses(connection, "nomad").map((url, index) => [env.nodes[index].name, url]));
  const pairs = env.markets.crypto;
  let trained: Promise<z.output<typeof modelSchema>> | undefined;
  const model = () =>
    (trained ??= postJson(
      `${rl.get(env.dataPlane.node)}/training/run`,
      trainingRequest(pairs[0], MODEL_STEPS),
      TRAINING_TIMEOUT,
      signal,
    ).then((text) => modelSchema.parse(JSON.parse(text))));
  return {
    appNodes: env.nodes.map(({ name }) => name),
    dataNode: env.dataPlane.node,
    lockDelayMs: env.lease.lockDelay.milliseconds,
    startTimeoutMs: statefulHealthyDeadline(env).milliseconds,
    targets: [
      ...resolveAppApiUrls(connection, "nomad").map((url, index) => ({
        label: `API by ${env.nodes[index].name}`,
        send: () => requireHttpOk(`${url}/health`),
      })),
      ...frontendAddresses(connection, "nomad").map((url, index) => ({
        label: `frontend by ${env.nodes[index].name}`,
        send: () => requireHttpOk(`${url}/`),
      })),
    ],
    apiLoad: () => createGatewayApiLoadTargets(connection),
    runningAllocations: () => nomad.running(),
    healthyAllocations: async () => selectHealthyAllocations(await nomad.running(), consul),
    async activeWorker() {
      const { holder, verdict } = assessLease(await readLease(lease.sources), buildLeaseCommandHints(env));
      const worker = verdict === "held" ? holder?.worker : undefined;
      return worker && { node: worker.node, startedAt: Date.parse(worker.since) };
    },
    drain: (node) => nomad.drain(node),
    close: (node) => nomad.close(node),
    open: (node) => nomad.open(node),
    stopAllocation: (id) => nomad.stopAllocation(id),
    restartAllocation: (id) => nomad.restartAllocation(id),
    longestIngestionGap: (since, appStartedAt) => longestIngestionGap(data, pairs, since, appStartedAt),
    files: convexFiles(convexAddress(connection, "nomad"), signal),
    // In production the RL service rejects inference without a model (strict inference), so the first request trains a
    // small one.
    infer: async (gateway) =>
      void (await postJson(
        `${rl.get(gateway)}/inference`,
        {
          pair: pairs[0],
          market: { pair: pairs[0], candles: sampleCandles() },
          policy_version: "gvfx-acceptance",
          ...(await model()),
        },
        INFERENCE_TIMEOUT,
      )),
    train: async (gateway, steps, ended) =>
      void (await postJson(
        `${rl.get(gateway)}/training/run`,
        trainingRequest(pairs[0], steps),
        TRAINING_TIMEOUT,
        AbortSignal.any([signal, ended]),
      )),
    answers: (node) =>
      request(`${rl.get(node)}${GATEWAY_HEALTH_PATH}`, { responseTimeout: LIVENESS_TIMEOUT }).then(
        ({ status }) => status === 200,
        () => false,
      ),
    kill: (node) => connection.power!.cut(node),
    heal: (node) => connection.power!.restore(node),
    clock: { now: () => performance.now(), wall: () => Date.now(), wait: async (ms) => void (await pause(ms)) },
  };
}

async function requireHttpOk(url: string): Promise<void> {
  const { status } = await sendAppRequest(url, { responseTimeout: RESPONSE_TIMEOUT, side: "nomad" });
  if (status !== 200) throw new Error(`answered ${status}`);
}

/** Posts JSON and returns the response body. Throws unless the status is 200. */
async function postJson(url: string, body: object, responseTimeout: Duration, signal?: AbortSignal): Promise<string> {
  const { status, text } = await sendAppRequest(url, { body, responseTimeout, signal });
  if (status !== 200) throw new Error(`answered ${status}: ${text.trim().slice(0, 120)}`);
  return text;
}

function trainingRequest(pair: string, timesteps: number): object {
  return {
    pair,
    period_start: isoMinutesAgo(60),
    period_end: isoMinutesAgo(0),
    dataset_features: sampleCandles().map((candle) => ({ ...candle })),
    timesteps,
    window_size: 10,
    stride: 1,
  };
}

const isoMinutesAgo = (minutes: number): string => new Date(Date.now() - minutes * 60_000).toISOString();
const sampleCandles = () =>
  Array.from({ length: 60 }, (_, index) => ({
    timestamp: isoMinutesAgo(60 - index),
    open: 100 + index,
    high: 101 + index,
    low: 99 + index,
    close: 100.5 + index,
    volume: 10,
  }));

/**
 * Returns a file store that uses the app's Convex functions (convex/storage.ts). Each file is a row in Postgres and an
 * object in MinIO.
 */
function convexFiles(address: string, signal: AbortSignal): DrillFileStorageClient {
  const calls = createConvexQueryClient(address, signal);
  const call = async (kind: "action" | "mutation", path: string, args: object): Promise<unknown> => {
    const { status, text } = await callFunction(address, kind, path, args, { responseTimeout: RESPONSE_TIMEOUT });
    const answer =
      status === 200 ? (JSON.parse(text) as { status: string; value?: unknown; errorMessage?: string }) : undefined;
    if (answer?.status !== "success")
      throw new Error(
        `${path} answered ${status}${answer?.errorMessage ? `: ${parseFunctionError(answer.errorMessage).split("\n")[0]}` : ""}`,
      );
    return answer.value;
  };
  return {
    async store(content) {
      return (
        (await call("action", "storage:storeTextFile", { content, contentType: "text/plain" })) as { storageId: string }
      ).storageId;
    },
    async fetch(id) {
      const url = (await calls.query("storage:getFileUrl", { storageId: id })) as string | null;
      if (url === null) return undefined;
      // The URL that Convex returns has a cluster-internal host, so only its path is used.
      const { status, text } = await request(`${address}${new URL(url).pathname}`, {
        responseTimeout: RESPONSE_TIMEOUT,
      });
      if (status === 404) return undefined;
      if (status !== 200) throw new Error(`downloading the stored file returned status ${status}`);
      return text;
    },
    remove: async (id) => void (await call("mutation", "storage:deleteFile", { storageId: id })),
  };
}
