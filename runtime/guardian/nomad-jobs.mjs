/** Jobs of the namespace. The guardian reads and repairs them with its workload identity. */
import { call, parsed } from "./http.mjs";

const TIMEOUT_MS = 10_000;

/** @typedef { { ID: string, Type: string, Stop: boolean, Version: number, Constraints?: Constraint[] | null, TaskGroups: { Name: string, Count: number, Constraints?: Constraint[] | null }[] }} Job */
/** @typedef { { LTarget: string, Operand: string, RTarget: string }} Constraint */
/** @typedef { { ID: string, Name: string, Status: string, SchedulingEligibility: string, Drain: boolean, ModifyIndex: number }} Node */
/** @typedef { { ID: string, Status: string, StatusDescription: string, JobVersion: number }} Deployment */

export class NomadJobs {
  /** @param {import("./ledger.mjs").NomadApi} nomad @param {string} namespace */
  constructor(nomad, namespace) {
    this.nomad = nomad;
    this.namespace = namespace;
  }

  /** @param {string} id @returns {Promise<Job | undefined>} */
  job(id) {
    return this.get(`/v1/job/${encodeURIComponent(id)}`);
  }

  /** @param {string} id @returns {Promise<import("./allocations.mjs").Allocation[]>} */
  async allocations(id) {
    return (await this.get(`/v1/job/${encodeURIComponent(id)}/allocations`)) ?? [];
  }

  /** Nodes that take work. @param {readonly string[]} [names] of our nodes, where the cluster has others @returns {Promise<Node[]>} */
  async takingNodes(names) {
    /** @type {Node[]} */
    const nodes = (await this.get("/v1/nodes")) ?? [];
    return nodes.filter(({ Name, Status, SchedulingEligibility, Drain }) => Status === "ready" && SchedulingEligibility === "eligible" && !Drain && (!names || names.includes(Name)));
  }

  /** The newest one. @param {string} id @returns {Promise<Deployment | undefined>} */
  deployment(id) {
    return this.get(`/v1/job/${encodeURIComponent(id)}/deployment`);
  }

  /** Newest first. @param {string} id @returns {Promise<{ Version: number, Stable: boolean }[]>} */
  async versions(id) {
    return (await this.get(`/v1/job/${encodeURIComponent(id)}/versions`))?.Versions ?? [];
  }

  /** As `nomad job eval -force-reschedule` does. @param {string} id */
  evaluate(id) {
    return this.send("POST", `/v1/job/${encodeURIComponent(id)}/evaluate`, "of the evaluation", { JobID: id, Namespace: this.namespace, EvalOptions: { ForceReschedule: true } });
  }

  /** Nomad then places it again, by the job's own rules. @param {string} allocation */
  stop(allocation) {
    return this.send("POST", `/v1/allocation/${allocation}/stop`, "that stops an allocation", {});
  }

  /**
   * Registers a former version again, with its own deployment, as `nomad job revert` does. After an earlier revert the two may
   * be equal. Nomad makes no new version of an equal one, unless the present one is tagged: it has a tag during the revert.
   * @param {string} id @param { { from: number, to: number, tag: string }} versions
   * @throws {Error} when another client has changed the job meanwhile: the present version is not `from`
   */
  async revert(id, { from, to, tag }) {
    const path = `/v1/job/${encodeURIComponent(id)}`;
    const untag = () => this.request("DELETE", `${path}/versions/${tag}/tag`);
    // A guardian that died here has left its tag.
    await untag();
    await this.send("POST", `${path}/versions/${tag}/tag`, "of a version's tag", { Version: from, Description: "failed deployment that Nomad did not retry" });
    try {
      await this.send("POST", `${path}/revert`, "of the revert", { JobID: id, JobVersion: to, EnforcePriorVersion: from });
    } finally {
      await untag();
    }
  }

  /** @param {string} path @returns {Promise<any>} undefined: there is no such thing */
  async get(path) {
    const { status, text } = await this.request("GET", path);
    if (status === 404) return undefined;
    const body = status === 200 ? parsed(text) : undefined;
    // A job that was never deployed has the deployment null.
    if (body === null && path.endsWith("/deployment")) return undefined;
    if (body === undefined || body === null) throw new Error(`GET of ${path} answered ${status}${hint(status)}`);
    return body;
  }

  /** @param {string} method @param {string} path @param {string} what @param {object} body */
  async send(method, path, what, body) {
    const { status } = await this.request(method, path, JSON.stringify(body));
    if (status !== 200) throw new Error(`${method} ${what} answered ${status}${hint(status)}`);
  }

  /** @param {string} method @param {string} path @param {string} [body] */
  request(method, path, body) {
    const { socketPath, address, token } = this.nomad;
    return call(`${socketPath ? "http://localhost" : address}${path}?namespace=${encodeURIComponent(this.namespace)}`, { method, headers: { "x-nomad-token": token }, body, socketPath, timeoutMs: TIMEOUT_MS });
  }
}

/** @param {number} status */
function hint(status) {
  return status === 403 ? ": the guardian's policy lacks this permission; deploy foundation" : "";
}
