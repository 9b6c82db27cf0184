/**
 * Commands write the lab's key and CA files while their own ssh and Terraform processes, and other commands', read
 * them.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const root = join(__dirname, "..", "..");
const WRITER = `
  const { loadEnvironment } = require("./environments/load.ts");
  const { writeSshLoginFiles } = require("./lab/systems/ssh-login.ts");
  const { writeCaCertificateFile } = require("./lab/systems/variables.ts");
  const env = loadEnvironment("lab");
  process.chdir(process.argv[1]);
  const write = () => {
    writeSshLoginFiles(env, env.lab, { sshPrivateKey: "key", hostKeys: {} });
    writeCaCertificateFile("consul", "pem");
  };
  write();
  console.log("written");
  for (let round = 0; round < 300; round++) write();
`;

test("while one process rewrites the lab's SSH key, known_hosts and CA files, another never finds them missing or empty", async () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-login-"));
  const files = ["ssh/id", "ssh/known_hosts", "ca/consul.pem"].map((file) => join(folder, ".gvfx/lab", file));
  const read = () => files.map((file) => readFileSync(file, "utf8"));
  const writer = spawn(process.execPath, ["--import", "tsx", "--eval", WRITER, folder], {
    cwd: root,
    stdio: ["ignore", "pipe", "inherit"],
  });
  const exited = once(writer, "exit");
  try {
    await Promise.race([once(writer.stdout, "data"), exited]);
    const seen = new Set<string>();
    while (writer.exitCode === null) {
      for (let round = 0; round < 100; round++) seen.add(JSON.stringify(read()));
      await new Promise(setImmediate);
    }
    expect(writer.exitCode).toBe(0);
    expect([...seen].map((text) => JSON.parse(text))).toEqual([
      ["key", expect.stringContaining("[127.0.0.1]:"), "pem"],
    ]);
  } finally {
    writer.kill();
    await exited;
    rmSync(folder, { recursive: true });
  }
}, 120_000);
