/** The lab for end-to-end tests: started with the same command that people use, and inspected through its APIs. */
import { spawnSync } from "node:child_process";
import { PINNED_IMAGES } from "../../../contracts/versions";
import { APP_DATABASE } from "../../../constructs/jobs/postgres";
import { JOBS } from "../../../contracts/services";
import type { IngestionRun } from "../../../lab/doubles/backend/ingestion-faults";
import { loadEnvironment } from "../../../environments/load";
import {
  readLabEndpointsAndCredentials,
  type LabApiEndpoint,
  type LabEndpointsAndCredentials,
} from "../../../lab/systems/credentials";
import { request, type HttpResponse } from "../../../scripts/systems/http";
import { run, type RunResult } from "../../../scripts/systems/run";

/** GVFX_ENV of the lab under test. The global setup chooses it. */
export const LAB = process.env.GVFX_E2E_LAB ?? "lab";
export const environment = loadEnvironment(LAB);
export const lab = environment.lab!;
export const namespace = environment.nomad.namespace;

/** Timeout for pulling the largest official image on a slow connection. */
const PULL_LIMIT_MS = 180_000;

/** Returns why the lab's tests are skipped; undefined when they run. The global setup determines it. */
export function labMissing(): string | undefined {
  return process.env.GVFX_E2E_MISSING || undefined;
}

/**
 * Returns why the tests that move, replace or delete the lab's data are skipped; undefined when they run. Together they
 * take as long as all the others.
 */
export function dataTestsMissing(): string | undefined {
  return (
    labMissing() ??
    (process.env.GVFX_E2E === "all" ? undefined : "GVFX_E2E=all runs it too: it replaces the lab's data")
  );
}

/**
 * Why no lab can run here; undefined when one can. Pulls what is missing.
 * @throws Error when a lab exists already: this machine can run the tests, so they must not be skipped
 */
export function findMissing(): string | undefined {
  if (process.env.GVFX_E2E === "off") return "GVFX_E2E=off";
  if (spawnSync("terraform", ["version"], { stdio: "ignore" }).status !== 0) return "terraform is not on PATH";
  if (spawnSync("docker", ["info"], { stdio: "ignore", timeout: 20_000 }).status !== 0)
    return "no Docker engine answers";
  const here = spawnSync("docker", ["ps", "--all", "--quiet", "--filter", "name=^gvfx-lab-"], {
    encoding: "utf8",
  }).stdout.trim();
  if (here && !process.env.GVFX_E2E_REUSE)
    throw new Error(
      "A lab already exists on this machine. The tests would take it over and remove it.\n" +
        "Fix: remove it (npm run gvfx -- lab down), or set GVFX_E2E_REUSE=1; GVFX_E2E_KEEP=1 keeps it afterwards",
    );
  const { images, sources } = lab;
  const official = [
    images.consul,
    images.openbao,
    images.registry,
    PINNED_IMAGES.nomad,
    "oven/bun:1-debian",
    "debian:bookworm-slim",
    ...Object.values(sources),
  ].filter((image) => !image.startsWith("gvfx-lab/"));
  // Stops at the first unavailable image: without registry access, each would wait for its timeout.
  const absent = official.find((image) => !isThere(image));
  return absent && `the image ${absent} is neither in the engine nor to be had`;
}

/**
 * Whether the images for the lab's tailnet are present or can be pulled. Without them the lab uses a container network.
 */
export function canHaveTailnet(): boolean {
  return ["headscale/headscale:main-f20f1f1", PINNED_IMAGES.tailscale].every(isThere);
}

/** Whether an image is in the engine, or can be pulled. */
export function isThere(image: string): boolean {
  return [
    ["image", "inspect", image],
    ["pull", "--quiet", image],
  ].some((args) => spawnSync("docker", args, { stdio: "ignore", timeout: PULL_LIMIT_MS }).status === 0);
}

/** Variables with which every gvfx command of these tests runs. */
export const GVFX_LAB = {
  // A getter, because the setup chooses the lab after it has loaded this module.
  get GVFX_ENV() {
    return process.env.GVFX_E2E_LAB ?? LAB;
  },
  CI: "true",
};

/** Ends a test whose data move hangs. A move and its final base backup take over ten minutes on a slow host. */
export const DATA_MOVE_TIMEOUT_MS = 900_000;

/**
 * Runs `gvfx data ...` for the lab.
 * @param name another variant of the lab's environment
 * @returns the result, with all output including errors
 */
export async function gvfxData(
  args: readonly string[],
  accept: readonly number[] = [0],
  name = LAB,
): Promise<RunResult & { readonly said: string }> {
  const lines: string[] = [];
  const finished = await run(process.execPath, ["scripts/gvfx.mjs", "data", ...args], {
    env: { ...GVFX_LAB, GVFX_ENV: name },
    accept,
    onLine: (line) => lines.push(line),
  });
  return { ...finished, said: lines.join("\n") };
}

/** Runs `gvfx lab ...`; its output is in the error when it fails. */
export function gvfxLab(...args: string[]): Promise<RunResult> {
  return run(process.execPath, ["scripts/gvfx.mjs", "lab", ...args], { env: GVFX_LAB });
}

/** Runs `gvfx lease ...` for the lab and parses its JSON. Exit statuses 0 and 1 are both accepted. */
export async function gvfxLease<T>(...args: string[]): Promise<T & { readonly exit: number }> {
  const { status, output } = await run(process.execPath, ["scripts/gvfx.mjs", "lease", ...args, "--json"], {
    env: GVFX_LAB,
    accept: [0, 1],
  });
  return { ...(JSON.parse(output) as T), exit: status };
}

export function access(): LabEndpointsAndCredentials & { readonly nomad: LabApiEndpoint } {
  const all = readLabEndpointsAndCredentials(environment);
  if (!all.nomad) throw new Error("foundation is not deployed");
  return { ...all, nomad: all.nomad };
}

/** File with the output of `gvfx lab up` from the start of the tests. */
export const UP_OUTPUT = ".gvfx/lab/e2e-up.txt";

/** Returns the API's Bearer token. */
export async function apiToken(): Promise<string> {
  const vault = access().vault!;
  const answer = await request(`${vault.address}/v1/${environment.vault!.kvMount}/data/app/api-token`, {
    ca: vault.caPem,
    headers: { "x-vault-token": vault.token },
  });
  return (JSON.parse(answer.text) as { data: { data: { API_TOKEN: string } } }).data.data.API_TOKEN;
}

/** URL of Convex on its published port. */
export const CONVEX = "http://127.0.0.1:13310";

/** Runs a Convex query and returns its result. */
export async function query<T>(path: string, args: unknown): Promise<T> {
  const answer = await request(`${CONVEX}/api/query`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ path, args, format: "json" }),
  });
  const { status, value, errorMessage } = JSON.parse(answer.text) as {
    status: string;
    value: T;
    errorMessage?: string;
  };
  if (status !== "success") throw new Error(`${path}: ${errorMessage}`);
  return value;
}

/** Returns the worker's ingestion runs that started after `since`. */
export async function runsSince(since: Date): Promise<IngestionRun[]> {
  const { data } = await query<{ data: IngestionRun[] }>("data:query", {
    table: "ingestion_runs",
    filters: [
      { field: "source_type", op: "eq", value: "bingx" },
      { field: "started_at", op: "gte", value: since.toISOString() },
    ],
  });
  return data.filter((row) => row.source_id !== "manual");
}

/** Sends a request to Nomad with the management token, unless other headers are given. */
export async function requestNomad(
  path: string,
  options: {
    readonly headers?: Readonly<Record<string, string>>;
    readonly method?: "GET" | "POST" | "PUT";
    readonly body?: unknown;
  } = {},
): Promise<HttpResponse> {
  const { nomad } = access();
  return request(nomad.address + path, {
    ca: nomad.caPem,
    method: options.method,
    headers: options.headers ?? { "x-nomad-token": nomad.token },
    ...(options.body === undefined ? {} : { body: JSON.stringify(options.body) }),
  });
}

/** Returns the JSON of a Nomad response. Fails the test, naming the path, when the status is not 200. */
export async function nomadJson<T>(path: string): Promise<T> {
  const answer = await requestNomad(path);
  if (answer.status !== 200)
    throw new Error(`Nomad answered ${answer.status} to ${path}: ${answer.text.slice(0, 200)}`);
  return JSON.parse(answer.text) as T;
}

export interface Allocation {
  readonly ID: string;
  readonly JobID: string;
  readonly JobVersion: number;
  readonly NodeID: string;
  readonly NodeName: string;
  readonly ClientStatus: string;
  readonly DesiredStatus: string;
  readonly CreateTime: number;
}

export async function allocations(job?: string): Promise<Allocation[]> {
  return nomadJson<Allocation[]>(
    job ? `/v1/job/${job}/allocations?namespace=${namespace}` : `/v1/allocations?namespace=*`,
  );
}

export async function running(job: string): Promise<Allocation[]> {
  return (await allocations(job)).filter((a) => a.ClientStatus === "running" && a.DesiredStatus === "run");
}

/** Stops a job, or starts it again. Keeps its submitted source, which Terraform compares. */
export async function setJobStopped(job: string, Stop: boolean): Promise<void> {
  const Job = await nomadJson<{ readonly Version: number }>(`/v1/job/${job}?namespace=${namespace}`);
  const source = await requestNomad(`/v1/job/${job}/submission?namespace=${namespace}&version=${Job.Version}`);
  const Submission: unknown = source.status === 200 ? JSON.parse(source.text) : undefined;
  const { status, text } = await requestNomad("/v1/jobs", {
    method: "POST",
    body: { Job: { ...Job, Stop }, Submission },
  });
  expect([status, text]).toEqual([200, expect.any(String)]);
}

export async function requestConsul(
  path: string,
  options: { readonly token?: string; readonly body?: string; readonly method?: "GET" | "PUT" } = {},
): Promise<HttpResponse> {
  const { consul } = access();
  const token = options.token ?? consul.token;
  return request(consul.address + path, {
    ca: consul.caPem,
    method: options.method,
    headers: token ? { "x-consul-token": token } : {},
    ...(options.body === undefined ? {} : { body: options.body }),
  });
}

/** Runs commands of the legacy checkout, as its login user. */
export function onLegacy(...commands: string[]): Promise<RunResult> {
  const { checkout, host } = environment.legacy;
  return inMachine("legacy", "runuser", "-l", host.ssh.user, "-c", ["cd " + checkout, ...commands].join(" && "));
}

/** The machine that serves as the operator's. */
export const OPERATOR = lab.tailnet ? "operator" : "device";

/** Runs a program in a machine's container. */
export function inMachine(machine: string, ...command: string[]): Promise<RunResult> {
  return run("docker", ["exec", `gvfx-lab-${machine}`, ...command]);
}

/** Runs a program in the container of a job's task, by the engine inside its node. */
export async function inTask(job: string, task: string, ...command: string[]): Promise<RunResult> {
  const [allocation] = await running(job);
  if (!allocation) throw new Error(`${job} has no running allocation`);
  return inMachine(allocation.NodeName, "docker", "exec", `${task}-${allocation.ID}`, ...command);
}

/** Queries the app's database. Returns one line per row, with columns separated by "|". */
export async function requestApp(sql: string): Promise<string[]> {
  const { output } = await inTask(
    JOBS.postgres,
    "postgres",
    "psql",
    "-U",
    "postgres",
    "-d",
    APP_DATABASE,
    "-XAtc",
    sql,
  );
  return output.split("\n").filter(Boolean);
}

/**
 * Waits for recovery: retries until the check passes. Never put a safety assertion in it, because a retry hides a
 * violation.
 */
export async function eventually(seconds: number, check: () => Promise<void> | void): Promise<void> {
  const deadline = Date.now() + seconds * 1000;
  for (;;) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
      await new Promise((done) => setTimeout(done, 500));
    }
  }
}
