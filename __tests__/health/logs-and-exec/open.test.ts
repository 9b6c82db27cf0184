import { openCommand } from "../../../scripts/health/open";
import { expectTranscript } from "../../command/support/transcript";
import { environment } from "../../jobs/support/example-environment";

const opened = (...args: string[]): string => {
  const lines: string[] = [];
  openCommand(() => environment, { write: (text) => void lines.push(text) }).parse(args, { from: "user" });
  return lines.join("\n");
};

test("lists each page and where its token is, and prints no token", () => {
  expectTranscript("open", [], { written: opened(), status: process.exitCode });
});

test("prints the exports that nomad, consul and vault need", () => {
  expect(opened("--env").split("\n")).toEqual([
    "export NOMAD_ADDR='https://100.64.0.11:4646'",
    "export NOMAD_NAMESPACE='gvfx'",
    "export CONSUL_HTTP_ADDR='https://100.64.0.21:8501'",
    "export VAULT_ADDR='https://100.64.0.21:8200'",
  ]);
});
