/** The real Terraform in a real pseudo-terminal, which is closed while a provisioner runs. */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { describeUnless, hasTerraform, TerraformFolder } from "./support/terraform";

/** Node has no pty API. Like a shell, this passes the hangup on to the job's process group. Prints the exit status. */
const TERMINAL = `
import os, pty, signal, sys
pid, terminal = pty.fork()
if pid == 0:
    os.execv(sys.argv[1], sys.argv[1:])
seen = b""
while b"waiting-2" not in seen:
    seen += os.read(terminal, 4096)
os.close(terminal)
os.killpg(pid, signal.SIGHUP)
open("closed", "w").close()
print(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
`;
const STATES = ".gvfx/state/production";
const hasPython = spawnSync("python3", ["--version"]).status === 0;

describeUnless(
  hasTerraform && hasPython ? undefined : "terraform or python3 is not on PATH",
  "a closed terminal",
  () => {
    let folder: TerraformFolder;
    beforeEach(() => void (folder = new TerraformFolder()));
    afterEach(() => folder.remove());
    const at = (...path: string[]): string => join(folder.path, ...path);

    /** @param until file that the provisioner waits for @returns the command's exit status */
    function closeDuring(mode: string, until: string): number {
      const wait = `while [ -d ${at()} ] && [ ! -e ${at(until)} ]; do sleep 0.1; done`;
      const command = `echo waiting-$((1+1)); ${wait}; touch ${at("finished")}`;
      folder.write("cdktf.out/stacks/foundation/cdk.tf.json", {
        terraform: { backend: { local: { path: at(STATES, "foundation.tfstate") } } },
        resource: {
          terraform_data: {
            first: {},
            slow: { depends_on: ["terraform_data.first"], provisioner: [{ "local-exec": { command } }] },
            last: { depends_on: ["terraform_data.slow"] },
          },
        },
      });
      const cli = [
        process.execPath,
        "--require",
        require.resolve("tsx/cjs"),
        join(__dirname, "support/apply-cli.ts"),
        mode,
      ];
      return Number(
        execFileSync("python3", ["-c", TERMINAL, ...cli], { cwd: at(), encoding: "utf8", timeout: 110_000 }),
      );
    }

    function resources(): Record<string, string> {
      const state = JSON.parse(readFileSync(at(STATES, "foundation.tfstate"), "utf8")) as {
        resources: { name: string; instances: { status?: string }[] }[];
      };
      return Object.fromEntries(state.resources.map(({ name, instances }) => [name, instances[0].status ?? "created"]));
    }

    test.each(["deploy", "lab up"])(
      "during `%s` stops the provisioner, and Terraform still writes its state and releases the state lock",
      (mode) => {
        expect(closeDuring(mode, "never")).toBe(130);
        expect(resources()).toEqual({ first: "created", slow: "tainted" });
        expect(existsSync(at("finished"))).toBe(false);
        expect(readdirSync(at(STATES)).filter((name) => name.includes("lock"))).toEqual([]);
        expect(statSync(at(STATES, "foundation.tfstate")).mode & 0o777).toBe(0o600);
      },
    );

    test("during a credential rotation lets the Terraform apply finish", () => {
      expect(closeDuring("rotate", "closed")).toBe(0);
      expect(resources()).toEqual({ first: "created", slow: "created", last: "created" });
    });

    test("at the confirmation prompt ends the command without applying anything", () => {
      // The terminal's end of input may end the command before the signal arrives.
      expect([130, -1]).toContain(closeDuring("prompt", "never"));
      expect(existsSync(at(STATES, "foundation.tfstate"))).toBe(false);
    });
  },
);
