import { request } from "node:http";
import { setTimeout as pause } from "node:timers/promises";
import { SERVED_BY_HEADER } from "../../constructs/gateway/haproxy";
import { BACKFILL_PATH } from "../../contracts/http";
import { switchesTemplate, MAX_MAP_UPDATE_DELAY } from "../../constructs/gateway/switches";
import { formatHaltRecord, parseHaltRecord } from "../../runtime/guardian/halt-record";
import { BackendDouble } from "./support/backend-double";
import { DnsDouble } from "./support/dns-double";
import { describeWithHaproxy, type GatewayOptions, LiveGateway, text, until } from "./support/live-gateway";

test("if their Consul keys are missing, traffic defaults to legacy and the Gold and Crypto sections default to closed", () => {
  expect(switchesTemplate("gvfx").split("\n").slice(0, 2)).toEqual([
    'traffic {{ keyOrDefault "gvfx/traffic" "legacy" }}',
    'sections {{ keyOrDefault "gvfx/sections" "closed" }}',
  ]);
});

test.each([
  ["", false],
  [formatHaltRecord({ since: "T", reason: "x", resumedAt: "U", state: "resumed" }), false],
  [formatHaltRecord({ state: "halted", since: "T", reason: '{"state":"resumed"' }), true],
  ["stop", true],
  ['{ "state": "resumed" }', true],
])(
  "the gateway's template and the CLI agree on whether the Consul value %j means that trading is halted",
  (value, halts) => {
    const pattern = JSON.parse(/regexMatch (".*") }}open/.exec(switchesTemplate("gvfx"))![1]);
    expect([!new RegExp(pattern).test(value), parseHaltRecord(value)?.state === "halted"]).toEqual([halts, halts]);
  },
);

/** Sends a GET with the path as written, and returns the status. `fetch` would normalize dots and slashes. */
function status(base: string, path: string): Promise<number> {
  return new Promise((resolve, reject) => {
    const { hostname, port } = new URL(base);
    request({ hostname, port, path, method: "GET", agent: false }, (response) =>
      response.resume().on("end", () => resolve(response.statusCode ?? 0)),
    )
      .on("error", reject)
      .end();
  });
}

describeWithHaproxy("the gateway as it runs", () => {
  let dns: DnsDouble;
  let nomad: BackendDouble;
  let legacy: BackendDouble;
  let gateways: { closed: LiveGateway; switched: LiveGateway; drained: LiveGateway; deaf: LiveGateway };

  // The gateways start in parallel, since each takes most of a second.
  beforeAll(async () => {
    [dns, nomad, legacy] = await Promise.all([DnsDouble.start(), BackendDouble.start(), BackendDouble.start()]);
    for (const service of ["_gvfx-api-alloc", "_gvfx-frontend-alloc"]) dns.services.set(service, [nomad.port]);
    const start = (options: Omit<GatewayOptions, "dnsPort">) =>
      LiveGateway.start({ dnsPort: dns.port, legacyPort: legacy.port, ...options });
    const [closed, switched, drained, deaf] = await Promise.all([
      start({ sections: "closed" }),
      start({ traffic: "legacy" }),
      start({}),
      start({ adminUnreachable: true }),
    ]);
    gateways = { closed, switched, drained, deaf };
    await Promise.all([closed, switched, drained].map((gateway) => gateway.serves()));
  });
  afterAll(async () => {
    await Promise.all(Object.values(gateways).map((gateway) => gateway.stop()));
    await Promise.all([nomad.stop(), legacy.stop()]);
    dns.stop();
  });

  const PAGES = [
    "/gold",
    "/crypto",
    "/gold/",
    "/gold/x",
    "/%67old",
    "/g%6Fl%64",
    "//gold",
    "///crypto//",
    "/GOLD",
    "/gold?_rsc=1",
    "/gold.rsc",
    "/gold%2f",
    "/_next/data/b1/gold.json",
    "/_next/data/b1/crypto/x.json",
    "//_next//data/b1/%67old.json",
  ];
  const UNCLEAR = [
    "/./gold",
    "/x/../gold",
    "/%2e%2e/gold",
    "/x/%2E%2E/crypto",
    "/%2567old",
    "/\\gold",
    "/%5cgold",
    "/gold%zz",
  ];
  const OTHERS = [
    "/ops",
    "/goldfish",
    "/gold-rates",
    "/old/gold",
    "/_next/static/chunks/app/gold/page.js",
    "/api/backend/ideas?path=/../gold",
    "/100%25",
    "/trades/a%20b",
  ];

  test("closed /gold and /crypto pages are refused however the path is encoded, other pages are served, and opening them needs no reload", async () => {
    const gateway = gateways.closed;
    await until(async () => (await status(gateway.frontend, "/ops")) === 200, "the frontend serves");
    const answers = async (paths: string[]) =>
      Object.fromEntries(
        await Promise.all(paths.map(async (path) => [path, await status(gateway.frontend, path)] as const)),
      );
    const all = (paths: string[], code: number) => Object.fromEntries(paths.map((path) => [path, code]));
    expect(await answers(PAGES)).toEqual(all(PAGES, 404));
    expect(await answers(UNCLEAR)).toEqual(all(UNCLEAR, 400));
    expect(await answers(OTHERS)).toEqual(all(OTHERS, 200));
    expect(nomad.received.filter((line) => [...PAGES, ...UNCLEAR].some((path) => line === `GET ${path}`))).toEqual([]);
    gateway.writeSwitches("nomad", "open");
    await until(async () => (await status(gateway.frontend, "/gold")) === 200, "the section opens");
    expect(await answers([...PAGES, ...OTHERS])).toEqual(all([...PAGES, ...OTHERS], 200));
  });

  test("a traffic change in the map file reaches HAProxy within the time limit, is retried if HAProxy hangs, and is refused if malformed", async () => {
    const gateway = gateways.switched;
    const took: number[] = [];
    for (const [traffic, backend] of [
      ["nomad", nomad],
      ["legacy", legacy],
    ] as const) {
      gateway.writeSwitches(traffic, "open");
      const writtenAt = performance.now();
      await until(
        async () => (await text(`${gateway.api}/answer`)) === `from ${backend.port}`,
        `traffic is ${traffic}`,
      );
      took.push(performance.now() - writtenAt);
      expect((await fetch(`${gateway.api}/answer`)).headers.get(SERVED_BY_HEADER)).toBe(traffic);
    }
    expect(Math.max(...took)).toBeLessThan(MAX_MAP_UPDATE_DELAY.milliseconds);
    // A change while HAProxy cannot answer: the attempt is lost, the next one is not.
    process.kill(gateway.haproxyPid(), "SIGSTOP");
    gateway.writeSwitches("nomad", "open");
    await new Promise((resolve) => setTimeout(resolve, 1_200));
    process.kill(gateway.haproxyPid(), "SIGCONT");
    const resumedAt = performance.now();
    await until(async () => (await text(`${gateway.api}/answer`)) === `from ${nomad.port}`, "the change is made good");
    expect(performance.now() - resumedAt).toBeLessThan(MAX_MAP_UPDATE_DELAY.milliseconds);
    // A value cannot inject a second command.
    gateway.writeSwitches("legacy;shutdown sessions server api_legacy/legacy", "open");
    await until(() => gateway.log.includes("is not one word"), "the refusal is said");
    expect(await text(`${gateway.api}/answer`)).toBe(`from ${nomad.port}`);
    expect(gateway.log).toMatch(/traffic is now nomad[\s\S]*traffic is now legacy[\s\S]*traffic is now nomad/);
  });

  test("a traffic switch and a trading halt still apply after the gateway's polling script was repeatedly suspended, as on a busy node", async () => {
    const gateway = await LiveGateway.start({ dnsPort: dns.port, legacyPort: legacy.port, pollSeconds: 0 });
    try {
      await gateway.serves();
      for (let round = 0; round < 4_000; round++) {
        // Timers are too coarse to spread the signals over one iteration of the script's loop.
        const suspendAt = performance.now() + (round % 100) / 100;
        while (performance.now() < suspendAt);
        gateway.signal("SIGSTOP");
        await pause(3);
        gateway.signal("SIGCONT");
      }
      gateway.writeSwitches("legacy", "closed", "halted");
      await until(() => gateway.log.includes("trading is now halted"), "the script applies the switches");
      expect(await text(`${gateway.api}/answer`)).toBe(`from ${legacy.port}`);
      expect((await fetch(`${gateway.api}/agent/enable`, { method: "POST" })).status).toBe(423);
    } finally {
      await gateway.stop();
    }
  }, 180_000);

  test("a read can choose Nomad or legacy with the x-gvfx-side header; the header is ignored on a write or with an unknown value", async () => {
    const gateway = gateways.switched;
    gateway.writeSwitches("legacy", "closed");
    await until(async () => (await text(`${gateway.api}/answer`)) === `from ${legacy.port}`, "traffic is legacy");
    const side = async (method: string, named?: string) =>
      (
        await fetch(`${gateway.api}/answer`, { method, ...(named ? { headers: { [SERVED_BY_HEADER]: named } } : {}) })
      ).headers.get(SERVED_BY_HEADER);
    expect([await side("GET", "nomad"), await side("GET", "legacy"), await side("HEAD", "nomad")]).toEqual([
      "nomad",
      "legacy",
      "nomad",
    ]);
    expect([
      await side("POST", "nomad"),
      await side("DELETE", "nomad"),
      await side("GET", "nomad;legacy"),
      await side("GET"),
    ]).toEqual(["legacy", "legacy", "legacy", "legacy"]);
    // A section that is closed to users is also closed to a caller who names the side.
    expect((await fetch(`${gateway.frontend}/gold`, { headers: { [SERVED_BY_HEADER]: "nomad" } })).status).toBe(404);
  });

  test("a backfill POST goes to the side (Nomad or legacy) in its x-gvfx-side header; other writes ignore that header", async () => {
    const gateway = gateways.switched;
    gateway.writeSwitches("legacy", "closed");
    await until(async () => (await text(`${gateway.api}/answer`)) === `from ${legacy.port}`, "traffic is legacy");
    const side = async (url: string, method = "POST", named = "nomad") =>
      (await fetch(url, { method, headers: { [SERVED_BY_HEADER]: named } })).headers.get(SERVED_BY_HEADER);
    expect(await side(`${gateway.api}${BACKFILL_PATH}`)).toBe("nomad");
    expect([
      await side(`${gateway.api}${BACKFILL_PATH}`, "POST", "other"),
      await side(`${gateway.api}${BACKFILL_PATH}`, "DELETE"),
      await side(`${gateway.api}${BACKFILL_PATH}/orders`),
      await side(`${gateway.api}/orders?${BACKFILL_PATH}`),
      await side(`${gateway.frontend}${BACKFILL_PATH}`),
    ]).toEqual(Array(5).fill("legacy"));
  });

  test("SIGUSR1 drains: no new call is accepted, the one in flight finishes, and then the process exits", async () => {
    const gateway = gateways.drained;
    const inFlight = fetch(`${gateway.api}/wait/1500`, { method: "POST", headers: { connection: "close" } }).then((r) =>
      r.text(),
    );
    await until(() => nomad.connections.size > 0 && nomad.received.includes("POST /wait/1500"), "the call arrived");
    gateway.signal("SIGUSR1");
    await until(async () => (await text(`${gateway.api}/answer`)) === "", "no new call is taken");
    await expect(Promise.race([gateway.ended, Promise.resolve("still draining")])).resolves.toBe("still draining");
    await expect(inFlight).resolves.toBe(`from ${nomad.port}`);
    await expect(gateway.ended).resolves.toBe(0);
  });

  test("HAProxy is stopped if its admin socket stays unreachable, so that it restarts with the current routing settings", async () => {
    await expect(gateways.deaf.ended).resolves.not.toBe(0);
    expect(gateways.deaf.log).toContain("has not responded on its admin socket");
  });
});
