/** Alert formats and the delivery queue. The destination is a double. */
import { createServer, type AddressInfo } from "node:net";
import { Outbox } from "../../runtime/guardian/paging/outbox";
import { PageStore } from "../../runtime/guardian/paging/store";
import { resolveLiteralOrSecretUrl, sendAlert, sendHeartbeat } from "../../runtime/shared/alert-destination";
import {
  buildAlertRequest as buildRequest,
  buildIncidentRequest,
  selectAlertFormat,
  type Alert,
  type AlertSecrets,
  type DestinationSettings,
} from "../../runtime/shared/alert-formats";
import { checkEndpoint } from "../../runtime/guardian/probes";
import { double, type Double } from "./support/doubles";

const ALERT = {
  source: "gvfx-guardian",
  environment: "lab",
  at: "2026-01-01T03:00:00.000Z",
  kind: "outage",
  severity: "critical",
  summary: "<!channel> @everyone *a_b* & [c](d)",
};
const HEADER = "CRITICAL lab, 2026-01-01 03:00:00 UTC\n";
const URLS = {
  slack: "https://hooks.slack.com/services/T/B/x",
  discord: "https://discord.com/api/webhooks/1/x",
  telegram: "https://api.telegram.org/bot1:x/sendMessage?chat_id=-100&parse_mode=HTML",
  ntfy: "https://ntfy.sh/topic",
};

function buildAlertRequest(settings: DestinationSettings, secrets: AlertSecrets, alert: Alert) {
  const url = resolveLiteralOrSecretUrl(settings.destination, secrets);
  return buildRequest(selectAlertFormat(settings, url), url, secrets, alert);
}

describe("building alert requests", () => {
  const build = (ALERT_URL: string, summary = ALERT.summary) =>
    buildAlertRequest(
      { destination: { secret: "ALERT_URL" } },
      { ALERT_URL, ALERT_TOKEN: "token" },
      { ...ALERT, summary },
    );

  test("a destination that is not a known chat or paging service gets the whole alert as JSON, with the bearer token", () => {
    expect(build("\uFEFFhttps://alerts.example.com/\r\n")).toMatchObject({
      body: JSON.stringify(ALERT),
      headers: { authorization: "Bearer token" },
    });
  });

  test("formats an alert for Slack", () => {
    expect(JSON.parse(build(URLS.slack).body)).toMatchObject({
      text: `${HEADER}&lt;!channel&gt; @everyone *a_b* &amp; [c](d)`,
      mrkdwn: false,
    });
  });

  test("formats an alert for Discord", () => {
    const { url, body } = build(URLS.discord);
    expect(url.href).toBe("https://discord.com/api/v10/webhooks/1/x?wait=true");
    expect(JSON.parse(body)).toMatchObject({
      content: expect.stringContaining(String.raw`\<!channel\> @everyone \*a\_b\* & \[c\](d)`),
      allowed_mentions: { parse: [] },
    });
  });

  test.each(["canary.discord.com", "ptb.discord.com", "ptb.discordapp.com"])("%s is recognized as Discord", (host) => {
    expect(build(`https://${host}/api/webhooks/1/x`).body).toBe(build(URLS.discord).body);
  });

  test("formats an alert for Telegram", () => {
    const { url, body } = build(URLS.telegram);
    expect(url.href).toBe("https://api.telegram.org/bot1:x/sendMessage");
    expect(JSON.parse(body)).toEqual({
      chat_id: "-100",
      text: HEADER + ALERT.summary,
      link_preview_options: { is_disabled: true },
      disable_notification: false,
    });
  });

  test("formats an alert for ntfy, including a self-hosted server", () => {
    const expected = { body: HEADER + ALERT.summary, headers: { "x-priority": "5" } };
    expect(build(URLS.ntfy)).toMatchObject(expected);
    expect(buildAlertRequest({ destination: "https://push.example.com/t", format: "ntfy" }, {}, ALERT)).toMatchObject(
      expected,
    );
  });

  test.each([
    ["slack", "text", 4_000],
    ["discord", "content", 2_000],
    ["telegram", "text", 4_096],
    ["ntfy", "", 4_095],
  ] as const)(
    "for %s, a long alert is truncated at a character boundary, and the bearer token is sent only if the service is ntfy",
    (format, field, limit) => {
      const { body, headers } = build(URLS[format], "😀<".repeat(5_000));
      const text = field ? JSON.parse(body)[field] : body;
      expect(Buffer.byteLength(text)).toBeLessThanOrEqual(limit);
      expect(text).toMatch(/(😀|<|&lt;)…$/u);
      expect(headers?.authorization !== undefined).toBe(format === "ntfy");
    },
  );

  test.each([
    "",
    "hunter2",
    "http://example.com/hunter2",
    "http://100.64.0.1.example.com/hunter2",
    "https://api.telegram.org/bothunter2/sendMessage",
    "https://events.pagerduty.com/v2/enqueue?key=hunter2",
  ])("the invalid destination URL %j is refused with an error that does not repeat the URL", (url) =>
    expect(() => build(url)).toThrow(/^(?!.*hunter2).*Fix:/),
  );
});

test.each([
  ["discord", { body: expect.stringContaining('"flags":4100') }, { body: expect.stringContaining('"flags":4}') }],
  [
    "telegram",
    { body: expect.stringContaining('"disable_notification":true') },
    { body: expect.stringContaining('"disable_notification":false') },
  ],
  ["ntfy", { headers: { "x-priority": "2" } }, { headers: { "x-priority": "5" } }],
] as const)(
  "in %s, an info alert is sent as a silent notification, and a critical alert is not",
  (format, quiet, loud) => {
    const build = (severity: string) => buildAlertRequest({ destination: URLS[format] }, {}, { ...ALERT, severity });
    expect([build("info"), build("critical")]).toMatchObject([quiet, loud]);
  },
);

describe("PagerDuty", () => {
  const destination = "https://events.eu.pagerduty.com/v2/enqueue?routing_key=key";
  const parse = ({ url, body, headers }: ReturnType<typeof buildRequest>) => ({
    url: url.href,
    headers,
    ...JSON.parse(body),
  });
  const build = (alert: Partial<Alert>) =>
    parse(buildAlertRequest({ destination }, { ALERT_TOKEN: "token" }, { ...ALERT, ...alert }));

  test("receives an event as an Events API v2 trigger, whose key is the same if it is repeated", () => {
    expect(build({ kind: "rollback", summary: "😀".repeat(2_000) })).toEqual({
      url: "https://events.eu.pagerduty.com/v2/enqueue",
      routing_key: "key",
      event_action: "trigger",
      dedup_key: `lab/rollback:${ALERT.at}`,
      payload: {
        summary: expect.stringMatching(/^lab: .{1,1018}…$/),
        source: "lab",
        severity: "critical",
        timestamp: ALERT.at,
        class: "rollback",
        custom_details: expect.objectContaining({ kind: "rollback" }),
      },
    });
  });

  test.each(["acknowledge", "resolve"] as const)("the event %s names only its incident", (action) => {
    expect(parse(buildIncidentRequest(new URL(destination), { action, key: "7", environment: "lab" }))).toEqual({
      url: "https://events.eu.pagerduty.com/v2/enqueue",
      routing_key: "key",
      event_action: action,
      dedup_key: "lab/7",
    });
  });

  test("receives an info alert as a change event, which opens no incident", () => {
    expect(build({ severity: "info" })).toMatchObject({
      url: "https://events.eu.pagerduty.com/v2/change/enqueue",
      routing_key: "key",
    });
  });
});

test.each([
  ["json", /^gvfx$/],
  ["discord", /^DiscordBot \(https:\S+, \d+\)$/],
] as const)("an alert in the format %s, and a heartbeat, name their client", async (format, agent) => {
  const server = await double(() => ({ status: 200 }));
  await sendAlert({ destination: server.url, format }, {}, ALERT);
  await sendHeartbeat({ destination: server.url, deadManUrl: server.url }, {}).finally(server.close);
  expect(server.requests.map(({ headers }) => headers["user-agent"])).toEqual([expect.stringMatching(agent), "gvfx"]);
});

test.each([
  ["Slack's header", { "retry-after": "30" }, "", 30_000],
  ["Discord's body", { "retry-after": "2" }, { retry_after: 1.5 }, 1_500],
  ["Telegram's body", {}, { ok: false, parameters: { retry_after: 9 } }, 9_000],
  [
    "a date",
    { "retry-after": "Fri, 01 Jan 2100 00:00:00 GMT" },
    "",
    expect.closeTo(Date.UTC(2100, 0) - Date.now(), -7),
  ],
  ["nothing", {}, "", 0],
])("the retry delay of a 429 response is read from %s", async (_, headers, body, retryAfterMs) => {
  const server = await double(() => ({ status: 429, headers, body }));
  await expect(sendAlert({ destination: server.url }, {}, ALERT).finally(server.close)).rejects.toMatchObject({
    retryAfterMs,
  });
});

test.each(["OK (not found)", "OK (rate limited)", '{"ok":false,"msg":"Monitor not found or not active."}'])(
  "a heartbeat that is answered with status 200 and %s is an error",
  async (body) => {
    const server = await double(() => ({ status: 200, body }));
    await expect(
      sendHeartbeat({ destination: server.url, deadManUrl: server.url }, {}).finally(server.close),
    ).rejects.toThrow("200");
  },
);

describe("an alert that the destination rejects", () => {
  const PATH = "/bot123456:s3cr%2Bt-path/sendMessage?chat_id=-42&key=query-secret";
  async function send(respond: Parameters<typeof double>[0]) {
    const server = await double(respond);
    const secrets = { ALERT_URL: server.url + PATH, ALERT_TOKEN: "bearer-secret" };
    const error = await sendAlert({ destination: { secret: "ALERT_URL" }, format: "telegram" }, secrets, ALERT)
      .catch(({ message }: Error) => message)
      .finally(server.close);
    return { error, chats: server.requests.map(({ body }) => JSON.parse(body).chat_id) };
  }

  test.each([
    [{ ok: false, description: "Bad Request: chat not found" }, ": Bad Request: chat not found"],
    [{ message: "Unknown Webhook", code: 10_015 }, ": Unknown Webhook"],
    [{ code: 40_301, error: "forbidden" }, ": forbidden"],
    [{ status: "invalid event", message: "Event object is invalid", errors: ["bad length"] }, ": bad length"],
    ["channel_is_archived\n", ": channel_is_archived"],
    ["<html><title>Blocked</title><p>long page", ": Blocked"],
    ["\u001b[2Jtwo\r\nlines", ": [2Jtwo lines"],
    ["", ""],
  ])("with the response body %j fails with an error that gives the destination's reason", async (body, reason) => {
    expect((await send(() => ({ status: 400, body }))).error).toBe(`the destination answered 400${reason}`);
  });

  test.each([
    `Cannot POST ${PATH}`,
    decodeURIComponent(PATH),
    "bad token bearer-secret",
    `${"x".repeat(190)}bearer-secret`,
  ])(
    "fails with a short error that contains no token or secret URL part, even if the response echoes them (case %#)",
    async (body) => {
      const { error } = await send(() => ({ status: 404, body }));
      expect(error).toMatch(/^the destination answered 404: .{1,200}$/);
      expect(error).not.toMatch(/s3cr|secret|bearer|123456/);
    },
  );

  const moved = {
    status: 400,
    body: { description: "upgraded", parameters: { migrate_to_chat_id: -1_001_234_567_890 } },
  };

  test("is resent to the new chat if Telegram's response says that the chat has migrated", async () => {
    const result = await send(({ body }) => (JSON.parse(body).chat_id === "-42" ? moved : { status: 200 }));
    expect(result).toEqual({ error: undefined, chats: ["-42", "-1001234567890"] });
  });

  test("is resent only once if Telegram keeps answering that the chat has migrated", async () => {
    expect(await send(() => moved)).toMatchObject({
      error: "the destination answered 400: upgraded",
      chats: { length: 2 },
    });
  });
});

describe("the alert delivery queue", () => {
  let server: Double;
  let alerts: Outbox;
  const flush = () => alerts.drain(30_000).then(() => alerts.failure);
  let received: string[];
  let respond: (summary: string) => number;
  beforeEach(async () => {
    received = [];
    server = await double(({ body }) => {
      const { summary, kind } = JSON.parse(body || "{}");
      const status = respond(summary);
      if (status === 200) received.push(kind === "rejected" ? kind : summary);
      return { status };
    });
    const runtime = { now: () => 0, steadyNow: () => 0, log() {} };
    const pages = new PageStore(3_600_000, { send() {}, isQueued: () => false }, runtime);
    alerts = new Outbox({ destination: server.url }, {}, runtime, "lab", pages);
    for (const summary of ["first", "second"]) alerts.add({ ...ALERT, summary });
  });
  afterEach(() => server.close());

  test.each([
    [400, 1],
    [413, 1],
    [403, 3],
    [500, 3],
  ])(
    "an alert that the destination rejects with status %i delays no other, and is replaced by a notice on attempt %i",
    async (status, attempts) => {
      respond = (summary) => (summary === "first" ? status : 200);
      await flush();
      expect(received).toContain("second");
      for (let attempt = 1; attempt < attempts; attempt++) await flush();
      expect([received.sort(), alerts.failure, alerts.queue.size]).toEqual([["rejected", "second"], undefined, 0]);
    },
  );

  test.each([400, 404, 429, 503])(
    "no alert is lost while the destination answers every request with %i",
    async (status) => {
      respond = () => status;
      for (let attempt = 0; attempt < 5; attempt++) expect(await flush()).toContain(`${status}`);
      respond = () => 200;
      expect([await flush(), received]).toEqual([undefined, ["first", "second"]]);
    },
  );

  test("an alert is still delivered if the destination recovers just before the rejection notice is sent", async () => {
    let failures = 5;
    respond = () => (failures-- > 0 ? 503 : 200);
    for (let attempt = 0; attempt < 3; attempt++) await flush();
    expect(received).toEqual(["rejected", "first", "second"]);
  });

  test("open critical pages go first, and a resolution does not close a page that has opened again", async () => {
    respond = () => 200;
    const pages = [{ id: "outage", revision: 1 }];
    alerts.add({ ...ALERT, severity: "info", summary: "notice" });
    alerts.add({ ...ALERT, severity: "info", summary: "it works", change: "resolved", pages });
    alerts.add({ ...ALERT, summary: "again", change: "new", pages });
    await flush();
    expect(received).toEqual([
      "again",
      "first",
      "second",
      "notice",
      expect.stringMatching(/opened again.*: it works$/),
    ]);
    expect(JSON.parse(server.requests.at(-1)!.body)).toMatchObject({ kind: "summary", severity: "info", pages: [] });
  });

  test("a page that ends while its alert is on the way is resolved as usual", async () => {
    const pages = [{ id: "outage", revision: 1 }];
    respond = (summary) => {
      if (summary === "down") alerts.add({ ...ALERT, severity: "info", summary: "up", change: "resolved", pages });
      return 200;
    };
    alerts.add({ ...ALERT, summary: "down", change: "new", pages });
    await flush();
    expect(received).toEqual(["down", "first", "second", "up"]);
  });

  test("notices beyond the queue's limit are dropped, and a message counts them", async () => {
    respond = () => 200;
    for (let n = 0; n < 1_005; n++) alerts.add({ ...ALERT, severity: "warning", summary: `notice ${n}` });
    await flush();
    expect(received).toEqual([
      "first",
      "second",
      expect.stringMatching(/^998 alerts at once/),
      expect.stringContaining("dropped for lack of room: 7."),
    ]);
  });

  test("a heartbeat does not carry the alert token if its URL has a different origin than the alert destination", async () => {
    respond = () => 200;
    await sendHeartbeat(
      { destination: "http://127.0.0.1:1", deadManUrl: { secret: "DEAD_MAN_URL" } },
      { DEAD_MAN_URL: server.url, ALERT_TOKEN: "token" },
    );
    expect(server.requests.map(({ headers }) => headers.authorization)).toEqual([undefined]);
  });
});

test("a Postgres that accepts connections but never responds counts as down", async () => {
  let frozen = false;
  const postgresDouble = createServer((socket) =>
    socket.on("error", () => {}).on("data", () => frozen || socket.write("N")),
  );
  await new Promise<void>((resolve) => postgresDouble.listen(0, "127.0.0.1", resolve));
  const url = `postgres://127.0.0.1:${(postgresDouble.address() as AddressInfo).port}`;
  await checkEndpoint(url, 30_000);
  frozen = true;
  await expect(checkEndpoint(url, 50)).rejects.toThrow("no response");
  postgresDouble.close();
});
