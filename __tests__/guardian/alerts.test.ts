/** Alert formats and the delivery queue. The destination is a double. */
import { createServer, type AddressInfo } from "node:net";
import { AlertQueue } from "../../runtime/guardian/alerts";
import { buildAlertRequest, sendAlert, sendHeartbeat } from "../../runtime/shared/alert-destination";
import { checkEndpoint } from "../../runtime/guardian/probes";
import { double, type Double } from "./doubles";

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

describe("building alert requests", () => {
  const build = (ALERT_URL: string, summary = ALERT.summary) =>
    buildAlertRequest(
      { destination: { secret: "ALERT_URL" } },
      { ALERT_URL, ALERT_TOKEN: "token" },
      { ...ALERT, summary },
    );

  test("an unknown host gets the whole alert as JSON", () => {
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
    expect(url.search).toBe("?wait=true");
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
    "%s: long text is truncated at a character boundary, and only ntfy gets the token",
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
  ])("the URL %j is refused without being quoted", (url) => expect(() => build(url)).toThrow(/^(?!.*hunter2).*Fix:/));
});

describe("a rejected delivery", () => {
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
    ["channel_is_archived\n", ": channel_is_archived"],
    ["<html><title>Blocked</title><p>long page", ": Blocked"],
    ["\u001b[2Jtwo\r\nlines", ": [2Jtwo lines"],
    ["", ""],
  ])("with the body %j reports its reason", async (body, reason) => {
    expect((await send(() => ({ status: 400, body }))).error).toBe(`the destination answered 400${reason}`);
  });

  test.each([
    `Cannot POST ${PATH}`,
    decodeURIComponent(PATH),
    "bad token bearer-secret",
    `${"x".repeat(190)}bearer-secret`,
  ])("is reported briefly and without secrets: %#", async (body) => {
    const { error } = await send(() => ({ status: 404, body }));
    expect(error).toMatch(/^the destination answered 404: .{1,200}$/);
    expect(error).not.toMatch(/s3cr|secret|bearer|123456/);
  });

  const moved = {
    status: 400,
    body: { description: "upgraded", parameters: { migrate_to_chat_id: -1_001_234_567_890 } },
  };

  test("that names Telegram's new chat is retried with that chat", async () => {
    const result = await send(({ body }) => (JSON.parse(body).chat_id === "-42" ? moved : { status: 200 }));
    expect(result).toEqual({ error: undefined, chats: ["-42", "-1001234567890"] });
  });

  test("is redirected only once", async () => {
    expect(await send(() => moved)).toMatchObject({
      error: "the destination answered 400: upgraded",
      chats: { length: 2 },
    });
  });
});

describe("the queue", () => {
  let server: Double;
  let alerts: AlertQueue;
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
    alerts = new AlertQueue(
      { destination: server.url, deadManIntervalMs: 0 },
      {},
      { now: () => 0, log: () => undefined },
    );
    for (const summary of ["first", "second"]) alerts.send({ ...ALERT, summary });
  });
  afterEach(() => server.close());

  test.each([
    [400, 1],
    [413, 1],
    [403, 3],
    [500, 3],
  ])("an alert rejected with %i is replaced by a notice on attempt %i", async (status, attempts) => {
    respond = (summary) => (summary === "first" ? status : 200);
    for (let attempt = 0; attempt < attempts; attempt++) await alerts.flushNow();
    expect([received, alerts.failure]).toEqual([["rejected", "second"], undefined]);
  });

  test.each([400, 404, 429, 503])(
    "no alert is lost while the destination answers every request with %i",
    async (status) => {
      respond = () => status;
      for (let attempt = 0; attempt < 5; attempt++) expect(await alerts.flushNow()).toContain(`${status}`);
      respond = () => 200;
      expect([await alerts.flushNow(), received]).toEqual([undefined, ["first", "second"]]);
    },
  );

  test("a heartbeat to another origin carries no token", async () => {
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
