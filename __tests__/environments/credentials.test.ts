import { App } from "cdktf";
import { findCredentialFields, requireNoCredentials } from "../../environments/credentials";
import { production, staging } from "../../environments/example";
import { lab } from "../../lab/environments/lab";
import { labExistingMachines } from "../../lab/environments/lab-existing";
import { labWithS3 } from "../../lab/environments/lab-s3";
import { parseEnvironment } from "../../environments/parse";
import { redactRecognizedSecrets } from "../../scripts/deploy/diff/secrets";
import { parseEnvironmentForTradingCommands } from "../../scripts/trading/emergency/environment";
import { declareStacks } from "../../stacks/platform";
import { problem } from "../command/support/problem";
import { withRealMachines } from "./support/real-machines";

const URLS_WITH_KEY = [
  "https://hooks.slack.com/services/T/B/private",
  "HTTPS://Hooks.Slack.com/workflows/private",
  "https://canary.discord.com/api/webhooks/1/private",
  "https://api.telegram.org/bot1:private/sendMessage?chat_id=1",
  "https://events.eu.pagerduty.com/v2/enqueue?routing_key=private",
  "https://ntfy.sh/private",
  "https://hc-ping.com/private/gvfx",
  "https://private@git.test/app.git",
  "socks5://user:private$1@proxy.test:1080",
  "https://mirror.test/nomad.zip?X-Amz-Signature=private",
];

test.each(URLS_WITH_KEY)("%s is refused in any field, and neither the error nor a diff shows its key", (url) => {
  const file = { alerts: { destination: url }, app: { jobs: { a: { command: ["sh", "-c", `curl '${url}'`] } } } };
  const paths = ["alerts.destination", "app.jobs.a.command[2]"];
  expect(() => requireNoCredentials(file)).toThrow(problem("credential-in-environment", { paths }));
  expect(() => requireNoCredentials(file)).not.toThrow("private");
  expect(redactRecognizedSecrets(`curl '${url}'`)).not.toContain("private");
});

test.each([
  "ssh://git@git.test/app.git",
  "git@git.test:app.git",
  "https://mirror.test/3f786850e387550fdab836ed7e6dc881de23001b/nomad.zip?arch=amd64",
  "psql postgres://app:$PASSWORD@db.test/app",
  "curl https://hooks.slack.com/${HOOK} https://api.test/?token=$TOKEN",
])("%s has no credential", (text) => expect(findCredentialFields({ text })).toEqual([]));

const RECEIVER = "https://alerts.test/hooks/gvfx";
test.each([
  [{ destination: RECEIVER, deadManUrl: "https://alerts.test/heartbeat" }, []],
  [{ destination: "http://100.80.0.9/topic", format: "ntfy" }, []],
  [{ destination: "https://push.test/topic", format: "ntfy" }, ["alerts.destination"]],
  [{ destination: "https://chat.test/hooks/x8f3k2m9q1" }, ["alerts.destination"]],
  [{ destination: "http://100.80.0.9/api/push/hT5kQz9Lw2" }, ["alerts.destination"]],
  [{ destination: RECEIVER, deadManUrl: "https://ping.test/gvfx" }, ["alerts.deadManUrl"]],
])("of the literals in %j, these are keys: %j", (alerts, paths) => {
  expect(findCredentialFields({ alerts })).toEqual(paths);
});

test("the examples and the labs have no credential", () => {
  const files = [production, withRealMachines(production), staging, lab, labExistingMachines, labWithS3];
  expect(files.flatMap((file) => findCredentialFields(parseEnvironment(file.name, file)))).toEqual([]);
});

test("a file with a literal key loads, so that it can halt trading and restore a kit, but declares no stack", () => {
  const file = { ...production, alerts: { ...production.alerts, destination: URLS_WITH_KEY[0] } };
  const env = parseEnvironment("production", file);
  expect(parseEnvironmentForTradingCommands("production", file)).toEqual(env);
  expect(() => declareStacks(new App(), env)).toThrow(
    problem("credential-in-environment", { paths: ["alerts.destination"] }),
  );
});
