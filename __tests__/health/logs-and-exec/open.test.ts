import { createPrintUrlsCommand } from "../../../scripts/health/open";
import { expectTranscript } from "../../command/support/transcript";
import { environment } from "../../jobs/support/example-environment";

const opened = (...args: string[]): string => {
  const lines: string[] = [];
  createPrintUrlsCommand(() => environment, { write: (text) => void lines.push(text) }).parse(args, { from: "user" });
  return lines.join("\n");
};

test("gvfx open lists each web UI and where to find its token, and prints no token", () => {
  expectTranscript("open", [], { written: opened(), status: process.exitCode });
});

test("gvfx open --env prints the export statements that the nomad, consul and vault CLIs need", () => {
  expect(opened("--env").split("\n")).toEqual([
    "export NOMAD_ADDR='https://100.64.0.11:4646'",
    "export NOMAD_NAMESPACE='gvfx'",
    "export CONSUL_HTTP_ADDR='https://100.64.0.21:8501'",
    "export VAULT_ADDR='https://100.64.0.21:8200'",
  ]);
});
