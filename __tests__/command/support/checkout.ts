/** A copy of the sources, in which the real CLI runs without SSH, Docker or Terraform, and reaches only doubles. */
import { execFile, execFileSync } from "node:child_process";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SOURCE_ROOT } from "../../../environments/source-root";

const SOURCES =
  "main.ts index.ts synth.ts bindings constructs contracts environments images lab migration runtime scripts stacks images.lock.json tsconfig.json package.json .npmrc";
/** A double of the network: it sends each address in ROUTES to a loopback port, and all others to port 0, which refuses. */
const NETWORK_DOUBLE = `const { prototype } = require("node:net").Socket, { connect } = prototype;
prototype.connect = function (...args) {
  const [{ host, port }, connected] = args.flat();
  const to = JSON.parse(process.env.ROUTES ?? "{}")[host + ":" + port];
  return connect.call(this, { host: "127.0.0.1", port: to ?? 0 }, connected);
};`;

export class Checkout {
  private readonly home = realpathSync(mkdtempSync(join(tmpdir(), "gvfx-checkout-")));
  readonly root = join(this.home, "platform");
  readonly variables: Record<string, string> = {
    HOME: this.home,
    PATH: join(this.home, "bin"),
    NODE_OPTIONS: `--import ${join(this.home, "network.cjs")}`,
    npm_config_update_notifier: "false",
  };

  constructor() {
    for (const name of SOURCES.split(" ")) cpSync(join(SOURCE_ROOT, name), join(this.root, name), { recursive: true });
    symlinkSync(join(SOURCE_ROOT, "node_modules"), join(this.root, "node_modules"));
    writeFileSync(join(this.home, "network.cjs"), NETWORK_DOUBLE);
    mkdirSync(this.variables.PATH);
    execFileSync("sh", [
      "-c",
      'for name in node npm sh git tar; do ln -s "$(command -v $name)" "$0"; done',
      this.variables.PATH,
    ]);
  }

  write = (path: string, text: string) => writeFileSync(join(this.root, path), text);
  edit = (path: string, change: (text: string) => string) =>
    this.write(path, change(readFileSync(join(this.root, path), "utf8")));
  delete = (path: string) => rmSync(join(this.root, path), { recursive: true, force: true });
  remove = () => rmSync(this.home, { recursive: true });
  gvfx = (line: string) => this.run(`node scripts/gvfx.mjs ${line}`);

  run(line: string): Promise<{ status: unknown; stdout: string; stderr: string }> {
    return new Promise((resolve) =>
      execFile("sh", ["-c", line], { cwd: this.root, env: this.variables }, (error, stdout, stderr) =>
        resolve({ status: error ? error.code : 0, stdout, stderr }),
      ).stdin!.end(),
    );
  }
}
