"use strict";
/**
 * Refuses connections, datagrams and DNS queries for the hosts in forbidden.json, and logs each attempt, because the
 * caller may swallow the error. isolation.cjs copies this file next to that list, and every Node process preloads it.
 */
const { ChildProcess } = require("node:child_process");
const dgram = require("node:dgram");
const dns = require("node:dns");
const { appendFileSync, existsSync, readFileSync } = require("node:fs");
const { syncBuiltinESMExports } = require("node:module");
const net = require("node:net");
const { basename, resolve } = require("node:path");

/** Host names, and IPv4 ranges in CIDR notation. @type {string[]} */
const FORBIDDEN = require("./forbidden.json");
const ranges = new net.BlockList();
for (const [address, prefix] of FORBIDDEN.map((host) => host.split("/")))
  if (prefix) ranges.addSubnet(address, Number(prefix));

function isForbidden(target) {
  if (typeof target !== "string") return false;
  // A name may end in a dot, and a DNS server's address in a port.
  const host = target.toLowerCase().replace(/\.$|(?<=\.\d+):\d+$/, "");
  return net.isIP(host) ? ranges.check(host, `ipv${net.isIP(host)}`) : FORBIDDEN.includes(host);
}

function logRefusal(host) {
  const error = new Error(`${process.argv.slice(1).join(" ") || "node"} tried to reach ${host}`);
  appendFileSync(`${__dirname}/refused/${process.env.JEST_WORKER_ID ?? "main"}`, `${error.stack}\n`);
  return error;
}

/** Replaces a method with one that throws if an argument, or its `host`, is forbidden. */
function guard(owner, method, call = Reflect.apply) {
  owner[method] = new Proxy(owner[method], {
    apply(original, self, args) {
      const forbidden = args
        .flat()
        .map((arg) => arg?.host ?? arg)
        .find(isForbidden);
      if (forbidden) throw logRefusal(forbidden);
      return call(original, self, args);
    },
  });
}

function refuseResolvedAddress(_error, address) {
  if (!this.destroyed && isForbidden(address)) this.destroy(logRefusal(address));
}

/** Whether `file` is the real program. The tests' doubles are scripts. */
function isBinary(file, variables) {
  const folders = variables.find((pair) => pair.startsWith("PATH="))?.slice(5) ?? "/usr/bin:/bin";
  const path = folders
    .split(":")
    .map((folder) => resolve(folder, file))
    .find(existsSync);
  return path !== undefined && readFileSync(path).toString("latin1", 0, 2) !== "#!";
}

// Other programs cannot load this file, so only the arguments of ssh and curl are checked. `ssh -G` does not connect.
guard(ChildProcess.prototype, "spawn", (spawn, child, [options]) => {
  const { file, args = [], envPairs = [] } = options;
  if (["ssh", "curl"].includes(basename(file)) && !(basename(file) === "ssh" && args.includes("-G"))) {
    const forbidden = args
      .map((arg) => /^(?:\w+:\/\/)?(?:[^@/\s]+@)?([\w.-]+)(?:[:/]|$)/.exec(arg)?.[1])
      .find(isForbidden);
    if (forbidden && isBinary(file, envPairs)) throw logRefusal(forbidden);
  }
  return spawn.call(child, options);
});
// TLS, HTTP and fetch all connect through this method.
guard(net.Socket.prototype, "connect", (connect, socket, args) =>
  connect.apply(socket.off("lookup", refuseResolvedAddress).on("lookup", refuseResolvedAddress), args),
);
for (const method of ["connect", "send"]) guard(dgram.Socket.prototype, method);
for (const owner of [dns, dns.promises, dns.Resolver.prototype, dns.promises.Resolver.prototype])
  for (const method of [...Object.getOwnPropertyNames(owner), "setServers"])
    if (/^(lookup|resolve|reverse|setServers)/.test(method)) guard(owner, method);
syncBuiltinESMExports();
