/** Creates a client for the lab's Nomad, using each server's published loopback port. */
import type { Environment } from "../../environments/schema";
import { CLUSTER_PORTS } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import { NomadClient } from "../../scripts/systems/nomad/client";
import { requireLab } from "../environments/require-lab";
import { readLabEndpointsAndCredentials } from "./credentials";
import { listLabMachines, filterNomadServers, findPublishedPortAddress, type LabMachineDefinition } from "./machines";

/**
 * Response timeout. Short, because the lab is local: a server that takes longer is paused or partitioned, and is
 * reported as such.
 */
const RESPONSE_TIMEOUT = Duration.seconds(6);
const CONNECT_TIMEOUT = Duration.seconds(3);

/** Returns a client with Nomad's management token. @throws Error until the foundation stack is deployed */
export function connectToLabNomad(env: Environment, { nomad } = readLabEndpointsAndCredentials(env)): NomadClient {
  if (!nomad) throw new Error("Nomad is not deployed, so no job runs.\nFix: bring the lab up with npm run lab");
  return new NomadClient({
    addresses: listLabNomadApiUrls(listLabMachines(env, requireLab(env))),
    namespace: env.nomad.namespace,
    token: nomad.token,
    transport: { ca: nomad.caPem, connectTimeout: CONNECT_TIMEOUT, responseTimeout: RESPONSE_TIMEOUT },
  });
}

/** Returns the API URL of every Nomad server whose port is published. */
export function listLabNomadApiUrls(machines: readonly LabMachineDefinition[]): string[] {
  return filterNomadServers(machines)
    .flatMap((machine) => findPublishedPortAddress(machine, CLUSTER_PORTS.nomadHttp) ?? [])
    .map((address) => `https://${address}`);
}
