/**
 * Tailnet policy tests: the connections that must be allowed and denied. Tailscale runs them on every policy change.
 * They are written separately from the grants, because derived tests would repeat any mistake in the grants.
 *
 * Before the first deploy the nodes have no tags, so a test that relied on a device's tags would make Tailscale reject
 * the policy that defines them. An IP address therefore appears only in accept tests for connections that a grant
 * allows for that address. merge.ts tells the platform's tests from the operator's by their tags. Unless a test has an
 * address or a shared tag, it must therefore target only the platform's tags or only other tags.
 */
import { listServicePorts } from "../../contracts/fixed-ports";
import { CLUSTER_PORTS as P, NOMAD_DYNAMIC_PORTS as DYNAMIC } from "../../contracts/services";
import { legacyPorts, metricsPort, serverSshPorts, sshPort } from "./access-grants";
import type { AccessTest, TailnetEnvironment, TailnetTags } from "./policy-types";
import {
  consulAgents,
  consulApiHosts,
  consulApiPorts,
  consulServers,
  consulServersOnNodes,
  isAddress,
  legacyHost,
  nomadClients,
  nomadServers,
  unique,
  vaultServers,
} from "./selectors";

const hostPortTargets = (hosts: string | readonly string[], ...ports: readonly number[]): string[] =>
  [hosts].flat().flatMap((host) => unique(ports).map((port) => `${host}:${port}`));
/**
 * Returns the tailnet policy selectors that are not IP addresses. A deny test cannot use an address, because the
 * operator's own rules may grant access to the user who owns that device.
 */
const tagsAmong = (selectors: readonly string[]): string[] => unique(selectors.filter((it) => !isAddress(it)));
const accept = (src: string, proto: "tcp" | "udp", ...targets: readonly string[]): AccessTest => ({
  src,
  proto,
  accept: targets,
});
const deny = (src: string, proto: "tcp" | "udp", ...targets: readonly string[]): AccessTest => ({
  src,
  proto,
  deny: targets,
});

/** Returns the tests that the platform adds to the tailnet policy. */
export function accessTests(environment: TailnetEnvironment, tags: TailnetTags): AccessTest[] {
  return [
    ...peopleTests(environment, tags),
    ...clusterTests(environment, tags),
    ...isolationTests(environment, tags),
    ...legacyTests(environment, tags),
    ...serviceTests(environment, tags),
  ].filter(({ accept = [], deny = [] }) => accept.length + deny.length > 0);
}

/**
 * Returns the tags that identify the Consul servers in Tailscale deny tests. Consul servers that run on the nodes are
 * identified by the nodes' server tag.
 */
function consulTags(environment: TailnetEnvironment, tags: TailnetTags): string[] {
  return tagsAmong([
    ...consulServers(environment),
    ...(consulServersOnNodes(environment).length > 0 ? [tags.server] : []),
  ]);
}

const vaultDenyTargets = (environment: TailnetEnvironment): string[] =>
  hostPortTargets(tagsAmong(vaultServers(environment)), P.vault);

/**
 * Returns Tailscale policy tests that `src` cannot reach Consul or Vault. Targets with the platform's tags and targets
 * with other tags go in separate tests, because the policy merge recognizes the platform's tests by their tags.
 */
function denyConsulAndVault(src: string, environment: TailnetEnvironment, tags: TailnetTags): AccessTest[] {
  const ports = [P.consulRpc, ...consulApiPorts(environment)];
  const consul = consulTags(environment, tags);
  return [
    deny(
      src,
      "tcp",
      ...vaultDenyTargets(environment),
      ...hostPortTargets(
        consul.filter((tag) => tag !== tags.server),
        ...ports,
      ),
    ),
    deny(
      src,
      "tcp",
      ...hostPortTargets(
        consul.filter((tag) => tag === tags.server),
        ...ports,
      ),
    ),
  ];
}

/**
 * Returns the `src` for Tailscale policy tests of user access: the users' group. Policy tests do not support
 * autogroups, so for `autogroup:member` it returns a member who is not an operator, or undefined if there is none.
 */
function userTestSource({
  tailnet: { userGroup, userGroupMembers, operators },
}: TailnetEnvironment): string | undefined {
  return userGroup.startsWith("group:") ? userGroup : userGroupMembers.find((member) => !operators.includes(member));
}

function peopleTests(environment: TailnetEnvironment, tags: TailnetTags): AccessTest[] {
  const { tailnet, ports } = environment;
  const user = userTestSource(environment);
  const operator = tailnet.operatorGroup;
  const ssh = serverSshPorts(environment);
  const data = hostPortTargets(tags.db, ports.postgres, ports.objectstore);
  const userTests =
    user === undefined
      ? []
      : [
          deny(
            user,
            "tcp",
            ...data,
            ...hostPortTargets(
              tags.app,
              ports.convex,
              ports.convexSite,
              ports.rlService,
              DYNAMIC.min,
              DYNAMIC.max,
              P.consulSerfLan,
            ),
            ...hostPortTargets(tags.app, ...metricsPort(environment)),
            ...hostPortTargets(tags.server, ...ssh, P.nomadHttp, P.nomadRpc, P.nomadSerf),
            ...hostPortTargets(tags.witness, ...ssh, P.nomadHttp),
          ),
          deny(
            user,
            "udp",
            ...hostPortTargets(tags.server, P.nomadSerf),
            ...hostPortTargets(tags.app, P.consulSerfLan),
          ),
          ...denyConsulAndVault(user, environment, tags),
        ];
  // Tailscale's policy tests do not count the tailnet's owner or administrators as `autogroup:member`, so accept tests
  // are added only if the users are a named group.
  const userReach = user?.startsWith("group:")
    ? [
        accept(user, "tcp", ...hostPortTargets(tags.app, ports.frontend, ports.api, P.dns)),
        accept(user, "udp", ...hostPortTargets(tags.app, P.dns)),
      ]
    : [];
  return [
    ...userReach,
    ...userTests,
    accept(
      operator,
      "tcp",
      ...hostPortTargets(nomadServers(environment), ...ssh, P.nomadHttp),
      ...hostPortTargets(
        tags.app,
        ports.frontend,
        ports.api,
        ports.rlService,
        ports.convex,
        ports.convexSite,
        DYNAMIC.min,
        DYNAMIC.max,
        P.dns,
        ...metricsPort(environment),
      ),
    ),
    accept(operator, "udp", ...hostPortTargets(tags.app, P.dns)),
    accept(
      operator,
      "tcp",
      ...hostPortTargets(consulApiHosts(environment), ...consulApiPorts(environment)),
      ...hostPortTargets(vaultServers(environment), P.vault),
    ),
    deny(operator, "tcp", ...data, ...hostPortTargets(tags.server, P.nomadRpc, P.nomadSerf)),
  ];
}

function clusterTests(environment: TailnetEnvironment, tags: TailnetTags): AccessTest[] {
  const { ports } = environment;
  const [servers, consul, vault] = [nomadServers(environment), consulServers(environment), vaultServers(environment)];
  const consulPorts = [P.consulRpc, P.consulSerfLan, ...consulApiPorts(environment), P.consulGrpc, P.consulGrpcTls];
  const gossip = hostPortTargets(consulAgents(environment), P.consulSerfLan);
  const otherClients = nomadClients(environment).filter((client) => client !== tags.app);
  const amongConsulServers = consulServersOnNodes(environment).length > 0 ? consul : [];
  return [
    ...servers.flatMap((src) => [
      accept(src, "tcp", ...hostPortTargets(servers, P.nomadHttp, P.nomadRpc, P.nomadSerf), ...gossip),
      accept(src, "udp", ...hostPortTargets(servers, P.nomadSerf), ...gossip),
    ]),
    ...otherClients.flatMap((src) => [
      accept(src, "tcp", ...hostPortTargets(servers, P.nomadRpc), ...gossip),
      accept(src, "udp", ...gossip),
    ]),
    accept(
      tags.app,
      "tcp",
      ...hostPortTargets(servers, P.nomadRpc),
      ...hostPortTargets(
        tags.app,
        ports.frontend,
        ports.api,
        ports.rlService,
        ports.convex,
        ports.convexSite,
        DYNAMIC.min,
        DYNAMIC.max,
        P.dns,
        ...metricsPort(environment),
      ),
      ...hostPortTargets(tags.db, ports.postgres, ports.objectstore),
      ...gossip,
    ),
    accept(tags.app, "udp", ...hostPortTargets(tags.app, P.dns), ...gossip),
    accept(tags.app, "tcp", ...hostPortTargets(consul, ...consulPorts), ...hostPortTargets(vault, P.vault)),
    accept(tags.app, "udp", ...hostPortTargets(consul, P.consulSerfLan)),
    ...[...servers, ...otherClients].flatMap((src) => [
      accept(src, "tcp", ...hostPortTargets(consul, ...consulPorts)),
      accept(src, "udp", ...hostPortTargets(consul, P.consulSerfLan)),
    ]),
    ...consul.flatMap((src) => [
      accept(src, "tcp", ...hostPortTargets(tags.server, P.nomadHttp), ...hostPortTargets(tags.app, P.dns), ...gossip),
      accept(src, "udp", ...hostPortTargets(tags.app, P.dns), ...gossip),
    ]),
    ...amongConsulServers.flatMap((src) => [
      accept(src, "tcp", ...hostPortTargets(consul, P.consulRpc, P.consulSerfLan, P.consulSerfWan)),
      accept(src, "udp", ...hostPortTargets(consul, P.consulSerfLan, P.consulSerfWan)),
    ]),
    ...vault.flatMap((src) => [
      accept(src, "tcp", ...hostPortTargets(tags.server, P.nomadHttp), ...hostPortTargets(tags.app, P.dns)),
      accept(src, "udp", ...hostPortTargets(tags.app, P.dns)),
    ]),
  ];
}

function isolationTests(environment: TailnetEnvironment, tags: TailnetTags): AccessTest[] {
  const { tailnet, ports } = environment;
  const ssh = serverSshPorts(environment);
  const data = hostPortTargets(tags.db, ports.postgres, ports.objectstore);
  const app = hostPortTargets(
    tags.app,
    ports.frontend,
    ports.api,
    ports.rlService,
    ports.convex,
    ports.convexSite,
    DYNAMIC.min,
    DYNAMIC.max,
  );
  const server = hostPortTargets(tags.server, ...ssh, P.nomadHttp, P.nomadRpc, P.nomadSerf);
  return [
    // A Nomad client needs only a server's RPC port, never its gossip port or HTTP API.
    deny(tags.app, "tcp", ...hostPortTargets(tags.server, ...ssh, P.nomadHttp, P.nomadSerf)),
    deny(tags.app, "udp", ...hostPortTargets(tags.server, P.nomadSerf)),
    // The witness (the third Nomad server) has the `witness` and `server` tags. Neither tag may grant access to the app
    // or to Vault.
    ...[tags.witness, tags.server].flatMap((src) => [
      deny(src, "tcp", ...app, ...data),
      deny(src, "tcp", ...vaultDenyTargets(environment)),
    ]),
    // Consul and Vault only verify workload identities, and need no access to the app.
    ...tagsAmong([...consulServers(environment), ...vaultServers(environment)]).map((src) =>
      deny(src, "tcp", ...app, ...data, ...hostPortTargets(tags.server, ...ssh, P.nomadRpc, P.nomadSerf)),
    ),
    // The CI runner that runs `terraform plan` for a pull request executes untrusted code. It may reach only Nomad's
    // API, with a read-only token.
    ...(tailnet.reviewTag
      ? [
          accept(tailnet.reviewTag, "tcp", ...hostPortTargets(tags.server, P.nomadHttp)),
          deny(
            tailnet.reviewTag,
            "tcp",
            ...app,
            ...data,
            ...hostPortTargets(tags.server, ...ssh, P.nomadRpc, P.nomadSerf),
          ),
          ...denyConsulAndVault(tailnet.reviewTag, environment, tags),
        ]
      : []),
    // The `stranger` tag, which no device has, represents an unrelated device. A deny test with it as the source also
    // detects rules that grant access to "*" or to all tagged devices.
    deny(
      tags.stranger,
      "tcp",
      ...app,
      ...data,
      ...server,
      ...hostPortTargets(tags.witness, ...ssh, P.nomadHttp),
      ...hostPortTargets(tags.app, ...ssh, P.dns, P.consulSerfLan),
      ...hostPortTargets(
        consulServersOnNodes(environment).length > 0 ? tags.server : [],
        P.consulRpc,
        ...consulApiPorts(environment),
      ),
    ),
    deny(
      tags.stranger,
      "udp",
      ...hostPortTargets(tags.app, P.dns, P.consulSerfLan),
      ...hostPortTargets(tags.server, P.nomadSerf),
    ),
  ];
}

/** Returns the tests of the environment's `services`, which admit the app nodes and the people in `reachableBy`. */
function serviceTests(environment: TailnetEnvironment, tags: TailnetTags): AccessTest[] {
  const { legacy, tailnet } = environment;
  const user = userTestSource(environment);
  const targets = (people?: "operators" | "users"): string[] =>
    hostPortTargets(tags.app, ...listServicePorts(environment, people));
  const [all, ofOperators, ofUsers] = [targets(), targets("operators"), targets("users")];
  const notOfUsers = all.filter((target) => !ofUsers.includes(target));
  // Unless the environment lists the members of the users' group, an operator may be in it.
  const mayBeUser = !tailnet.userGroup.startsWith("group:") || tailnet.userGroupMembers.length === 0;
  const outsiders = tagsAmong([
    tags.stranger,
    tags.witness,
    tags.server,
    ...consulServers(environment),
    ...vaultServers(environment),
    ...(tailnet.reviewTag ? [tailnet.reviewTag] : []),
    ...(legacy.retired || legacy.host.node !== undefined ? [] : legacyHost(environment)),
  ]);
  return [
    accept(tags.app, "tcp", ...all),
    accept(tailnet.operatorGroup, "tcp", ...ofOperators),
    deny(tailnet.operatorGroup, "tcp", ...(mayBeUser ? notOfUsers : all).filter((it) => !ofOperators.includes(it))),
    ...(user?.startsWith("group:") ? [accept(user, "tcp", ...ofUsers)] : []),
    ...(user ? [deny(user, "tcp", ...notOfUsers)] : []),
    ...outsiders.map((src) => deny(src, "tcp", ...all)),
  ];
}

function legacyTests(environment: TailnetEnvironment, tags: TailnetTags): AccessTest[] {
  const { legacy, tailnet, ports, dataMove } = environment;
  if (legacy.retired) return [];
  const own = legacyPorts(environment);
  const user = userTestSource(environment);
  if (legacy.host.node !== undefined) {
    return [
      accept(tags.app, "tcp", ...hostPortTargets(tags.app, ...own.gateway)),
      accept(tailnet.operatorGroup, "tcp", ...hostPortTargets(tags.app, ...own.operators)),
    ];
  }
  const [host] = legacyHost(environment);
  const tests = [
    accept(tags.app, "tcp", ...hostPortTargets(host, ...own.gateway)),
    deny(tags.app, "tcp", ...hostPortTargets(host, sshPort(legacy.host.ssh))),
    ...(user
      ? [
          deny(
            user,
            "tcp",
            ...hostPortTargets(
              host,
              sshPort(legacy.host.ssh),
              ...own.operators.filter((port) => !own.users.includes(port)),
            ),
          ),
        ]
      : []),
    accept(tailnet.operatorGroup, "tcp", ...hostPortTargets(host, sshPort(legacy.host.ssh), ...own.operators)),
    accept(host, "tcp", ...hostPortTargets(tags.app, ports.convex, ports.convexSite, P.dns)),
    accept(host, "udp", ...hostPortTargets(tags.app, P.dns)),
    accept(host, "tcp", ...hostPortTargets(consulApiHosts(environment), ...consulApiPorts(environment))),
    deny(
      host,
      "tcp",
      ...hostPortTargets(tags.server, ...serverSshPorts(environment), P.nomadHttp, P.nomadRpc, P.nomadSerf),
      ...hostPortTargets(tags.db, ports.objectstore, ...(dataMove.timescale ? [] : [ports.postgres])),
      ...hostPortTargets(tags.app, ports.rlService, DYNAMIC.min, DYNAMIC.max),
    ),
    ...(dataMove.timescale ? [accept(host, "tcp", ...hostPortTargets(tags.db, ports.postgres))] : []),
    deny(host, "udp", ...hostPortTargets(tags.server, P.nomadSerf)),
    deny(host, "tcp", ...vaultDenyTargets(environment)),
    deny(tags.stranger, "tcp", ...hostPortTargets(host, sshPort(legacy.host.ssh), ...own.operators)),
  ];
  // Omit the deny tests if the legacy host has no Tailscale tag, because an untagged device has all the access of the
  // user who owns it.
  return isAddress(host) ? tests.filter((test) => !test.deny) : tests;
}
