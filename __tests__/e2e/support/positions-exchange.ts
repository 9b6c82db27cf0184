/** The account in the lab's exchange double, and the places to which its secrets must not leak. */
import type { AccountReport } from "../../../lab/doubles/exchange/account";
import type { AccountChanges } from "../../../lab/doubles/exchange/account-switches";
import { request } from "../../../scripts/systems/http";
import { run } from "../../../scripts/systems/run";
import { EXCHANGE } from "./app-work";
import { environment } from "./lab-fixture";
import { readAlerts } from "./received-alerts";

const PROMETHEUS = "http://127.0.0.1:29090";

export async function sendToExchange(method: "GET" | "PUT" | "POST", path: string, body?: object) {
  const { status, text } = await request(`${EXCHANGE}/lab/${path}`, { method, body: body && JSON.stringify(body) });
  expect([status, text]).toEqual([200, expect.any(String)]);
  return JSON.parse(text);
}

export const readAccount = (): Promise<AccountReport> => sendToExchange("GET", "account");
export const configureAccount = (changes: AccountChanges) => sendToExchange("PUT", "account", changes);

/** Counts the signed requests that could change the account. */
export async function countWrites(): Promise<number> {
  const requests = Object.entries((await readAccount()).requests);
  return requests.reduce((sum, [route, count]) => sum + (route.startsWith("GET ") ? 0 : count), 0);
}

/** Returns the names of the places that contain one of the texts: a task's log, a node's journal, alerts or metrics. */
export async function findInOutputs(texts: readonly string[]): Promise<string[]> {
  const search = `cat >/tmp/wanted; grep -lFf /tmp/wanted ${environment.nomad.dataDir}/alloc/*/alloc/logs/*;
    journalctl -q | grep -qFf /tmp/wanted && echo journal; rm /tmp/wanted`;
  const found: string[] = [];
  for (const { name } of environment.nodes) {
    const command = ["exec", "-i", `gvfx-lab-${name}`, "sh", "-c", search];
    found.push(...(await run("docker", command, { input: texts.join("\n") })).output.split("\n").filter(Boolean));
  }
  const outputs = {
    alerts: JSON.stringify(await readAlerts(new Date(0))),
    metrics: await (await fetch(`${PROMETHEUS}/api/v1/series?match[]={__name__=~".%2B"}`)).text(),
  };
  for (const [name, output] of Object.entries(outputs))
    if (texts.some((text) => output.includes(text))) found.push(name);
  return found;
}
