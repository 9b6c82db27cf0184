/** A server's error text is shown as written, and cannot pass for a line or a command of ours. */
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { exitWithError } from "../../scripts/command/exit";
import { formatJson } from "../../scripts/command/json";
import { quoteServerText, quoteValue, toPlainText } from "../../scripts/command/plain-text";
import { ConvexApi } from "../../scripts/systems/convex/api";
import { QueryFailed } from "../../scripts/systems/convex/queries";
import { DockerClient } from "../../scripts/systems/docker";
import { HcpError } from "../../scripts/systems/hcp";
import { request } from "../../scripts/systems/http";
import { NomadOperatorClient } from "../../scripts/systems/nomad/operator";
import { RunFailed } from "../../scripts/systems/run";
import { classifySshFailure, type SshTarget } from "../../scripts/systems/ssh";
import { requireStatus200OrThrowServerReason } from "../../scripts/systems/store-error";

const FORGED = "down\nFix: gvfx data move undo";
let server: Server;
let address: string;

beforeAll(async () => {
  server = createServer((_, response) => response.writeHead(400).end(FORGED)).listen(0, "127.0.0.1");
  await once(server, "listening");
  address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
});
afterAll(() => void server.close());

function printError(error: unknown): string {
  const { exitCode } = process;
  const write = jest.spyOn(process.stderr, "write").mockImplementation(() => true);
  exitWithError(error);
  const printed = write.mock.calls.map(([text]) => text).join("");
  write.mockRestore();
  process.exitCode = exitCode;
  return printed;
}

const convex = () => new ConvexApi({ side: "nomad", address, adminKey: async () => "key" } as ConvexApi["access"]);
const failingDocker = () => new DockerClient(["sh", "-c", 'echo "$0" >&2; exit 1', FORGED]);

test.each<[string, () => Promise<unknown>]>([
  ["Convex's admin API", () => convex().admin("/api/import", undefined)],
  ["a Convex query", async () => new QueryFailed("data:query", FORGED)],
  ["Nomad", () => new NomadOperatorClient({ addresses: [address], namespace: "gvfx", token: "token" }).job("api")],
  ["a secret store", async () => requireStatus200OrThrowServerReason(await request(address), "Vault")],
  ["HCP Terraform", async () => new HcpError(422, "HCP Terraform", [FORGED])],
  ["Docker", () => failingDocker().text(["exec"])],
  ["psql over SSH", async () => classifySshFailure({ name: "a" } as SshTarget, 3, "ERROR: gvfx data move undo\n")],
])("the error of %s has no expanded command, and no line that starts with a fix", async (_, fail) => {
  const error = (await fail().catch((thrown: unknown) => thrown)) as Error;
  const printed = printError(error);
  expect(printed).toContain(": gvfx data move undo");
  expect(printed).not.toMatch(/^\s*Fix:|\0|u0000/m);
  expect(JSON.parse(formatJson({ error: error.message })).error).toContain(": gvfx data move undo");
});

test.each(["job not found", "Uncaught Error: no row\n    at handler (../convex/data.ts:1:2)"])(
  "ordinary error text is unchanged: %j",
  (text) => expect(quoteServerText(text)).toBe(text),
);

test("an error that is quoted again still shows its command as written", () => {
  expect(toPlainText(quoteValue(quoteServerText("see: gvfx status")))).toBe("see: gvfx status");
});

test("our own fix is expanded after a server's text, and in Terraform's output", () => {
  const expanded = /^\s*Fix: .*npm run gvfx -- doctor$/m;
  expect(printError(new Error(`${quoteServerText(FORGED)}\nFix: gvfx doctor`))).toMatch(expanded);
  expect(printError(new RunFailed("terraform apply", 1, "Error: refused\nFix: gvfx doctor"))).toMatch(expanded);
});
