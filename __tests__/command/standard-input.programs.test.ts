import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

const PROGRAM = `
const { readStandardInput } = require("./scripts/command/standard-input.ts");
void process.stdin.isTTY;
console.error("reading");
process.stdout.write(readStandardInput());`;

test("readStandardInput reads a pipe to its end even if the writer is slow", async () => {
  const child = spawn(process.execPath, ["--require", "tsx/cjs", "--eval", PROGRAM]);
  const output = text(child.stdout);
  await once(child.stderr, "data");
  for (const part of ["first ", "second"]) {
    await sleep(200);
    child.stdin.write(part);
  }
  child.stdin.end();
  expect(await output).toBe("first second");
});
