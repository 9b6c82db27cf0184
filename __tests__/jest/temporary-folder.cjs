"use strict";
const { spawn, spawnSync } = require("node:child_process");
const { mkdtempSync, realpathSync } = require("node:fs");
const { tmpdir } = require("node:os");
const { join } = require("node:path");

/** Creates a folder that is removed when this process ends, however it ends. @returns {string} its path */
exports.createTemporaryFolder = () => {
  // The path of a Unix socket is limited to 104 bytes, and macOS's own temporary folder would use half of them.
  const parent = process.platform === "darwin" ? "/tmp" : tmpdir();
  const folder = realpathSync(mkdtempSync(join(parent, "gvfx-")));
  const args = [join(__dirname, "remove-folder.sh"), folder];
  process.once("exit", () => spawnSync("/bin/sh", args, { stdio: ["ignore", "ignore", "inherit"] }));
  // A signal skips the exit handler. This process has its own process group, so Ctrl-C does not reach it.
  const remover = spawn("/bin/sh", args, { detached: true, stdio: ["pipe", "ignore", "ignore"] });
  remover.unref();
  remover.stdin.unref();
  return folder;
};
