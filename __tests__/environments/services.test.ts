/** The mistakes in a block of `services` that loading the environment refuses. */
import { production } from "../../environments/example";
import { parseEnvironment } from "../../environments/parse";
import { withServices } from "../jobs/support/service-examples";

const image = "redis:8";
const backend = { appImage: "backend", command: ["bun", "run", "scripts/bot.ts"] };

test.each<[string, object, string]>([
  ["no image", {}, "image"],
  ["two images", { image, ...backend }, "image"],
  ["the app's image by its name", { image: `${production.images.backend}:1` }, "image"],
  ["two replicas on a volume", { image, volume: "/data", replicas: 2 }, "replicas"],
  ["more replicas with a port than nodes", { image, port: 6379, replicas: 3 }, "replicas"],
  ["a check without a port", { image, health: "/" }, "health"],
  ["a host port without a port", { image, hostPort: 6379 }, "hostPort"],
  ["a grant without a port", { image, reachableBy: ["users"] }, "reachableBy"],
  ["a volume over Nomad's folder", { image, volume: "/data/../secrets" }, "volume"],
  ["too little memory for Bun", { ...backend, memory: "64MiB" }, "memory"],
  ["the backend without a command", { appImage: "backend" }, "command"],
  ["the worker's package script", { ...backend, command: ["sh", "-c", "bun run jobs"] }, "command"],
  ["a command in one word", { image, command: ["redis-server --save 60 1"] }, "command"],
  ["a secret's value in the command", { image, command: ["env", "DB_PASSWORD=hunter2", "run"] }, "command"],
  ["a secret that no shell expands", { image, secrets: ["PW"], command: ["run", "--requirepass", "$PW"] }, "command"],
  ["the platform's secret", { image, secrets: ["POSTGRES_PASSWORD"] }, "secrets"],
  ["the platform's secret under another name", { image, secrets: ["KEY:BACKUP_KEY"] }, "secrets"],
  ["one variable from two secrets", { image, secrets: ["A:ONE", "A:TWO"] }, "secrets"],
  ["a secret that replaces the preload", { ...backend, secrets: ["BUN_OPTIONS:ONE"] }, "secrets"],
  ["a key in settings and secrets", { image, secrets: ["PW"], settings: { PW: "x" } }, "settings.PW"],
  ["a password in settings", { image, settings: { db_password: "${x}" } }, "settings.db_password"],
])("%s is refused with a fix", (_, block, field) => {
  expect(() => withServices({ one: block })).toThrow(new RegExp(`services\\.one\\.${field}\\b.*(Fix:|; use)`));
});

test.each<[string, object, string]>([
  ["an image that is no name", { image: "redis:8 ${x}" }, "image"],
  ["a setting that starts the worker's schedulers", { ...backend, settings: { BINGX_WS_ENABLED: "true" } }, "settings"],
  ["a setting that disables the preload", { ...backend, settings: { BUN_OPTIONS: "" } }, "settings"],
])("%s is refused", (_, block, field) => {
  expect(() => withServices({ one: block })).toThrow(`services.one.${field}`);
});

test("a name must fit in a DNS label with its prefix", () => {
  expect(() => withServices({ ["a".repeat(54)]: { image } })).not.toThrow();
  expect(() => withServices({ ["a".repeat(55)]: { image } })).toThrow("at most 54 characters");
});

test.each<[string, object]>([
  ["a shell that expands a secret", { image, secrets: ["PW"], command: ["sh", "-c", 'DB_PASSWORD="$PW" exec run'] }],
  ["many replicas without a port", { ...backend, replicas: 3, reachableBy: [] }],
  ["a setting that the app's contract lacks", { ...backend, settings: { BOT_INTERVAL: "5" } }],
])("%s is accepted", (_, block) => {
  expect(() => withServices({ one: block })).not.toThrow();
});

test("a service counts as the reader of an entry in app.secrets", () => {
  const app = { secrets: { HOOK_KEY: { required: false } } };
  const services = { one: { image, secrets: ["HOOK_KEY"] } };
  expect(() => parseEnvironment("test", { ...production, app })).toThrow("has no reader");
  expect(() => parseEnvironment("test", { ...production, app, services })).not.toThrow();
});

test("the replicas of a backend service count towards Postgres' connections", () => {
  expect(() => withServices({ one: { ...backend, replicas: 500 } })).toThrow("dataPlane.postgres.maxConnections");
});
