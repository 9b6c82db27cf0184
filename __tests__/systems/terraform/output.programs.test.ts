/** A deploy's output and log files, with the real Terraform. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { deployStack } from "../../../scripts/deploy/deploy";
import { Terraform } from "../../../scripts/systems/terraform/terraform";
import { environment } from "../../jobs/support/example-environment";
import { describeUnless, hasTerraform, TerraformFolder } from "./support/terraform";

const LOGS = ".gvfx/production/logs";
const provision = (command: string): object => ({ provisioner: [{ "local-exec": { command } }] });

describeUnless(hasTerraform ? undefined : "terraform is not on PATH", "a deploy's output", () => {
  const home = process.cwd();
  let folder: TerraformFolder;
  let said: string[];
  beforeEach(() => {
    folder = new TerraformFolder();
    said = [];
    process.chdir(folder.path);
  });
  afterEach(() => {
    process.chdir(home);
    folder.remove();
  });

  function deploy(resources: object, blocks: object = {}): Promise<string> {
    folder.write("cdktf.out/stacks/foundation/cdk.tf.json", {
      terraform: { backend: { local: { path: join(folder.path, "foundation.tfstate") } } },
      resource: { terraform_data: resources },
      ...blocks,
    });
    const terraform = new Terraform(environment);
    return deployStack(environment, "foundation", { terraform, say: (line) => void said.push(line) });
  }

  test("shows only warnings, the log's path and the result; the private log has the rest, without secrets", async () => {
    const outcome = await deploy(
      { many: { count: 30, ...provision("echo chatter") } },
      {
        check: { disk: { assert: { condition: '${path.module == "x"}', error_message: "The disk is small." } } },
        output: { token: { value: '${upper("hunter2")}', sensitive: true } },
      },
    );
    expect(outcome).toBe("deployed");
    expect(said).toEqual([
      expect.stringMatching(/^Warning: Check block assertion failed\n[^]*The disk is small\.$/),
      expect.stringMatching(/^Terraform's full log: /),
      "Apply complete! Resources: 30 added, 0 changed, 0 destroyed.",
    ]);
    expect(readFileSync(said[1].split(": ")[1], "utf8").match(/: chatter/g)).toHaveLength(30);
    const files = readdirSync(LOGS).map((name) => join(LOGS, name));
    expect(files.map((file) => statSync(file).mode & 0o777)).toEqual([0o600, 0o600, 0o600]);
    expect(files.filter((file) => readFileSync(file, "utf8").includes("HUNTER2"))).toEqual([]);
  });

  test("has every error of a failed apply, and the log's path", async () => {
    const failing = (name: string): object => provision(`seq 100; echo ${name}-$((1+1)); exit 3`);
    const error = await deploy({ a: failing("first"), b: failing("second") }).catch((thrown: unknown) => thrown);
    const { message } = error as Error;
    expect(message.match(/Error: local-exec provisioner error/g)).toHaveLength(2);
    expect(message).toContain("terraform_data.a: first-2");
    expect(message).toContain("terraform_data.b: second-2");
    expect(message.split("\n").length).toBeLessThan(110);
    expect(readFileSync(/Full output: (.*)/.exec(message)![1], "utf8")).toContain("(local-exec): 50");
  });

  test("suggests a fix if another Terraform run holds the state lock", async () => {
    // The provisioner's Terraform meets the lock of the apply that runs it.
    await expect(deploy({ a: provision("terraform apply -auto-approve -no-color") })).rejects.toThrow(
      /Lock Info[^]*Fix: let that run finish/,
    );
  });

  test("has the error of a failed plan, and the log's path", async () => {
    await expect(deploy({ a: { input: "${var.missing}" } })).rejects.toThrow(
      /undeclared input variable[^]*Full output: .*foundation-plan-.*\.log/,
    );
  });
});
