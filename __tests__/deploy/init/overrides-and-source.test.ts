import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { format } from "prettier";
import { production as example } from "../../../environments/example";
import { labWithEgress } from "../../../lab/environments/lab";
import type { EnvironmentFile } from "../../../environments/schema";
import { withDefaults } from "../../../environments/with-defaults";
import { applyOverrides, parseOverride, type EnvironmentFieldOverride } from "../../../scripts/deploy/init/overrides";
import { InitQuestionnaire } from "../../../scripts/deploy/init/questions";
import { downloadText, fetchReleaseChecksum } from "../../../scripts/deploy/init/releases";
import { renderEnvironmentFileCode } from "../../../scripts/deploy/init/source";
import { readTailnet, createTailscaleCli } from "../../../scripts/deploy/init/tailnet";
import { CHECKSUM, write } from "./support/machines";

describe("--set", () => {
  const base = { name: "eu", nodes: [{ name: "a" }, { name: "b" }] } as EnvironmentFile;
  const set = (...texts: string[]): EnvironmentFile =>
    applyOverrides(
      base,
      texts.reduce<EnvironmentFieldOverride[]>((earlier, text) => parseOverride(text, earlier), []),
    );

  test("parses values as JSON or plain text, and sets nested fields and array elements by path", () => {
    expect(
      set("nodes[1].ssh.port=2222", "nodes.0.name=x=y", 'markets.gold=["A"]', "protect=false", "lease.ttl=10s"),
    ).toEqual({
      name: "eu",
      nodes: [{ name: "x=y" }, { name: "b", ssh: { port: 2222 } }],
      markets: { gold: ["A"] },
      protect: false,
      lease: { ttl: "10s" },
    });
  });

  test("keeps the default values of sibling fields", () => {
    const { tuning, resources, legacy } = withDefaults(
      set(
        "tuning.api.OPS_READ_TIMEOUT_MS=9",
        "tuning.api.CORS_ORIGIN=*",
        "resources.api.cpuMhz=5",
        "legacy.commands.start=x",
      ),
    );
    expect(tuning.api).toEqual({ CORS_ORIGIN: "*", OPS_READ_TIMEOUT_MS: "9", RL_SERVICE_TIMEOUT_MS: "1200000" });
    expect(resources.api).toEqual({ cpuMhz: 5, memory: "1GiB", memoryMax: "2GiB" });
    expect(legacy.commands).toEqual({ ...withDefaults(base).legacy.commands, start: "x" });
  });

  test.each(["name", "=1", "a..b=1", "a=[x]", "constructor.prototype.x=1", "name.x=1", "nodes[5].name=x", "nodes.x=1"])(
    "rejects the invalid override %s",
    (text) => expect(() => set(text)).toThrow(),
  );
});

test.each([
  ["the example", example],
  ["a lab, with the default commands", withDefaults({ ...labWithEgress, legacy: { host: labWithEgress.legacy.host } })],
])(
  "the generated environment file for %s is Prettier-formatted, and evaluates to the same values",
  async (_name, file) => {
    const source = renderEnvironmentFileCode(file, "./environments/schema");
    expect(await format(source, { parser: "typescript", printWidth: 120 })).toBe(source);
    const literal = source.slice(
      source.indexOf("export default") + "export default".length,
      source.lastIndexOf("satisfies"),
    );
    expect(new Function(`return ${literal}`)()).toEqual(file);
  },
);

test("without a terminal to prompt on, one error lists the flags for all of init's unanswered questions", () => {
  const interview = new InitQuestionnaire({ witness: "three" }, undefined);
  expect(() => interview.requireAnswerable(["nodes", "witness", "legacy"])).toThrow(/--nodes [^]*--legacy /);
});

test("the Tailscale CLI is found outside PATH, and the headscale server's URL and the login name are read from it", async () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-init-"));
  const Self = { HostName: "Mac", DNSName: "mac.gold.test.", OS: "macOS", UserID: 1, TailscaleIPs: ["100.80.0.4"] };
  const status = { BackendState: "Running", Self, Peer: null, User: { 1: { ID: 1, LoginName: "operator" } } };
  // A double of the macOS app's binary.
  write(
    join(folder, "Tailscale"),
    `#!/bin/sh\nif [ "$1" = status ]; then echo '${JSON.stringify(status)}'; else echo '{"ControlURL":"https://headscale.gold.test/"}'; fi\n`,
  );
  try {
    expect(
      await readTailnet(createTailscaleCli({}, [join(folder, "absent"), join(folder, "Tailscale")])),
    ).toMatchObject({
      controlServer: "https://headscale.gold.test",
      login: "operator@",
      devices: [{ name: "mac", address: "100.80.0.4", self: true }],
    });
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test("reading the tailnet fails when Tailscale on this machine is logged out", async () => {
  await expect(readTailnet(async () => '{"BackendState":"NeedsLogin","Self":null}')).rejects.toThrow(/NeedsLogin/);
});

test("downloading a release checksum follows a mirror's HTTP redirects, and fails on a redirect loop", async () => {
  // A double of a mirror.
  const server = createServer(({ url = "" }, response) => {
    if (url === "/sums")
      response.end(`${"0".repeat(64)}  nomad_1.0.0_linux_arm64.zip\n${CHECKSUM}  nomad_1.0.0_linux_amd64.zip\n`);
    else response.writeHead(302, { location: url.startsWith("/loop") ? url : "/sums" }).end();
  });
  await new Promise<void>((listening) => server.listen(0, "127.0.0.1", listening));
  const read = (folder: string): Promise<string> =>
    fetchReleaseChecksum(
      downloadText,
      "nomad",
      "1.0.0",
      `http://127.0.0.1:${(server.address() as AddressInfo).port}/${folder}/nomad_1.0.0_linux_amd64.zip`,
    );
  try {
    expect(await read("nomad")).toBe(CHECKSUM);
    await expect(read("loop")).rejects.toThrow(/302/);
  } finally {
    server.close();
  }
});
