/** Connects to a lab through its published ports, with credentials from its Terraform states. */
import { ProblemError } from "../../contracts/problem";
import { CLUSTER_PORTS } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { readCredentials } from "../../scripts/systems/credentials";
import type { ProcessEnvVariables } from "../../scripts/command/io";
import type { LabDockerClient } from "./docker";
import { extendTransport, NOMAD_TOKEN_OUTPUTS, type Connection } from "../../scripts/systems/connection";
import { requireJson } from "../../scripts/systems/http";
import { findMachineSshTarget } from "../../scripts/systems/machines";
import { NomadSecretStore } from "../../scripts/systems/nomad/secret-store";
import { VaultClient } from "../../scripts/systems/vault";
import { VaultSecretStore } from "../../scripts/systems/vault-secret-store";
import { listLabNomadApiUrls } from "./clients";
import {
  readHeadscaleApiKey,
  keepIfLabOperatorToken,
  readLabEndpointsAndCredentials,
  addLabSshHostKeys,
} from "./credentials";
import { readStackOutputs } from "../../scripts/systems/terraform/state-outputs";
import { listLabMachines, findPublishedPortAddress } from "./machines";
import { listLabProbeHosts } from "./probe-hosts";
import { writeLabIdentityFile } from "./ssh-login";
import { allowInDryRun } from "../../scripts/command/write-guard";
import type { Lab } from "../environments/schema";

/**
 * Response timeout before trying the next server. The lab is local, so a server that takes longer is paused or
 * partitioned.
 */
const RESPONSE_TIMEOUT = Duration.seconds(6);
const STATE_TIMEOUT = Duration.seconds(3);

/** Returns a connection to a lab. @param engine the Docker daemon that runs the lab's machines */
export function connectToLab(
  given: Environment,
  lab: Lab,
  variables: ProcessEnvVariables,
  readFile: (path: string) => string,
  engine: LabDockerClient,
): Connection {
  const env = addLabSshHostKeys(given);
  const machines = listLabMachines(env, lab);
  let controlKey: string | undefined;
  const isUp = (): boolean => readStackOutputs(env, "lab") !== undefined;
  const identityFile = (): string | undefined => (isUp() ? writeLabIdentityFile(env, lab) : undefined);
  const connection: Connection = {
    env,
    variables,
    identityFile,
    credentials() {
      const own = readCredentials(variables, readFile);
      if (!isUp()) return own;
      const { consul, vault } = readLabEndpointsAndCredentials(env);
      return {
        ...own,
        consulToken: consul.token,
        consulCa: consul.caPem,
        consulClient: undefined,
        vaultToken: vault?.token,
        vaultCa: vault?.caPem,
        // Read the headscale API key on first use and cache it: few commands need it, and reading it blocks the
        // process.
        get tailscale() {
          if (!env.tailnet.enabled) return undefined;
          controlKey ??= readHeadscaleApiKey();
          return { apiKey: controlKey };
        },
      };
    },
    nomad(role) {
      const { nomad } = readLabEndpointsAndCredentials(env);
      const { stack, output } = NOMAD_TOKEN_OUTPUTS[role];
      // Use the same Nomad token as an operator would, so that a missing ACL permission also fails in the lab.
      const token = keepIfLabOperatorToken(env, variables.NOMAD_TOKEN) ?? readStackOutputs(env, stack)?.[output]?.value;
      if (!nomad || typeof token !== "string")
        throw new ProblemError(
          "nomad-not-deployed",
          { stack },
          `${stack} is not deployed in the lab, and this command needs its Nomad; bring it up with: npm run lab`,
        );
      return {
        addresses: [...new Set([nomad.address, ...listLabNomadApiUrls(machines)])],
        namespace: env.nomad.namespace,
        token,
        transport: { ca: nomad.caPem, responseTimeout: RESPONSE_TIMEOUT },
      };
    },
    consul() {
      const { consul } = readLabEndpointsAndCredentials(env);
      // As in production, use Consul's management token if CONSUL_HTTP_TOKEN is set to it. That is needed after Consul
      // is rebuilt, which invalidates the default: the operator token in the cutover stack's state.
      const own =
        variables.CONSUL_HTTP_TOKEN === consul.token
          ? consul.token
          : readStackOutputs(env, "cutover")?.["operator-consul-token"]?.value;
      const addresses = machines
        .filter(({ role }) => role === "consul")
        .flatMap((machine) => findPublishedPortAddress(machine, CLUSTER_PORTS.consulHttps) ?? [])
        .map((address) => `https://${address}`);
      return {
        addresses: addresses.length > 0 ? addresses : [consul.address],
        token: typeof own === "string" ? own : consul.token,
        transport: { ca: consul.caPem, responseTimeout: RESPONSE_TIMEOUT },
      };
    },
    secrets: (purpose, transport) =>
      env.vault
        ? new VaultSecretStore(connection.vault(purpose, transport), env.vault.kvMount)
        : new NomadSecretStore(extendTransport(connection.nomad("operator"), transport)),
    vault(_purpose, transport) {
      const { vault } = readLabEndpointsAndCredentials(env);
      if (!vault) throw new Error(`"${env.name}" has no Vault`);
      return new VaultClient(vault.address, { ca: vault.caPem, ...transport }, vault.token);
    },
    machine: (name) => findMachineSshTarget(env, name, identityFile()),
    urls(what, services) {
      const published = services.flatMap(({ name, port }) => {
        const machine = machines.find((one) => one.name === name);
        return (machine && findPublishedPortAddress(machine, port)) ?? [];
      });
      if (published.length > 0) return published.map((address) => `http://${address}`);
      throw new Error(
        `the lab does not publish port ${services[0].port} on any of ${services.map(({ name }) => name).join(", ")}, ` +
          `so ${what} cannot be reached from here; add it to lab.published in lab/environments/lab.ts and run: npm run lab`,
      );
    },
    translateAddress(address) {
      const [host, port] = address.split(":");
      const machine = machines.find((one) => one.address === host);
      // A hostname or loopback address belongs to no lab machine, and needs no translation.
      if (!machine) return address;
      const published = findPublishedPortAddress(machine, Number(port));
      if (!published)
        throw new Error(
          `the lab does not publish port ${port} of ${machine.name}; add it to lab.published in lab/environments/lab.ts`,
        );
      return published;
    },
    probeHosts: () => listLabProbeHosts(env, lab, engine),
    async readAllocation({ address, port }, path, signal) {
      // Run curl in a lab container: allocation ports are only on the lab's network, which the host cannot reach under
      // Docker Desktop.
      const device = machines.find(({ role }) => role === (lab.tailnet ? "operator" : "device"))!;
      const url = `http://${address}:${port}${path}`;
      const curl = [
        "curl",
        "--silent",
        "--show-error",
        "--write-out",
        "%{http_code}",
        "--max-time",
        `${STATE_TIMEOUT.seconds}`,
        url,
      ];
      const output = await allowInDryRun("read", () => engine.text(["exec", device.container, ...curl], { signal }));
      // curl appends the status, which always has three digits.
      const response = {
        status: Number(output.slice(-3)),
        headers: {},
        text: output.slice(0, -3),
        clockOffset: undefined,
      };
      return requireJson(response, `the allocation's ${path}`);
    },
  };
  return connection;
}
