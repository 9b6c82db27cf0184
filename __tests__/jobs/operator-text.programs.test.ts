/**
 * A sample of texts through the real Terraform, its Nomad provider, Nomad and Bun. Doubles: raw_exec replaces Docker,
 * and a script that saves its arguments and variables replaces the job runner and the services.
 */
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { appEnvironment } from "../../constructs/jobs/app-environment";
import { variableEnvTemplate } from "../../constructs/jobs/templates";
import type { ApiJob } from "../../constructs/nomad/api";
import { listJobSecrets, buildSecretCatalog, getSecretVariablePath } from "../../contracts/secrets";
import { APP_SERVICES, declaredJobId } from "../../contracts/services";
import fc from "../support/properties";
import { describeUnless, TerraformFolder } from "../systems/terraform/support/terraform";
import { NomadAgent, waitFor } from "./support/nomad-agent";
import {
  anyText,
  CARRIED,
  environmentWith,
  findRefusingFields,
  nameTexts,
  REFUSED,
  synthesizeTexts,
} from "./support/operator-text";

const absent = ["terraform", "nomad", "bun"].find(
  (program) => spawnSync(program, ["--version"], { stdio: "ignore" }).status !== 0,
);
const missing = absent ? `${absent} is not on PATH` : findMissingProvider();

function findMissingProvider(): string | undefined {
  const folder = new TerraformFolder();
  folder.write("main.tf.json", synthesizeTexts(environmentWith([]), "http://127.0.0.1:1"));
  const { status } = spawnSync("terraform", [`-chdir=${folder.path}`, "init"], {
    stdio: "ignore",
    env: { ...process.env, CHECKPOINT_DISABLE: "1" },
  });
  folder.remove();
  return status === 0 ? undefined : "terraform finds no Nomad provider";
}

const JOB = declaredJobId("text");
const RECORDER = `import { writeFileSync } from "node:fs";
writeFileSync(\`\${import.meta.dir}/\${process.env.NOMAD_TASK_NAME}.json\`, JSON.stringify({ args: process.argv.slice(2), env: process.env }));`;

interface Received {
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

describeUnless(
  missing,
  "operator-supplied text with special characters, passed through real Terraform and Nomad",
  () => {
    const texts = [...CARRIED, ...fc.sample(anyText, 200).filter((text) => findRefusingFields(text).length === 0)];
    // Secrets do not pass through Terraform, so they may hold any text that a variable can.
    const secrets = nameTexts("HIDDEN", [
      ...CARRIED,
      ...REFUSED.map(([text]) => text).filter((text) => !/[\0\p{Cs}]/u.test(text)),
    ]);
    const environment = environmentWith(texts, Object.keys(secrets));
    const { namespace } = environment.nomad;
    let nomad: NomadAgent;
    let terraform: TerraformFolder;
    const receivedBy = (task: string): Promise<Received> =>
      waitFor(task, () => JSON.parse(readFileSync(join(nomad.folder, `${task}.json`), "utf8")) as Received);

    async function storeSecrets(): Promise<void> {
      const stored = listJobSecrets(JOB, buildSecretCatalog(environment));
      for (const path of new Set(stored.map((secret) => secret.path))) {
        const items = stored
          .filter((secret) => secret.path === path)
          .map(({ field }) => [field, secrets[field] ?? "a"]);
        await nomad.call("PUT", `var/${getSecretVariablePath(path)}`, { Items: Object.fromEntries(items) });
      }
      await nomad.call("POST", "acl/policy/read", {
        Name: "read",
        Rules: `namespace "${namespace}" { variables { path "*" { capabilities = ["read", "list"] } } }`,
        JobACL: { Namespace: namespace, JobID: JOB },
      });
    }

    /** Runs the task that Terraform registered, and each service's template of settings. */
    async function runRecorders(): Promise<void> {
      const recorder = join(nomad.folder, "recorder.mjs");
      writeFileSync(recorder, RECORDER);
      const [{ Config, Env, Templates }] = (await nomad.call<ApiJob>("GET", `job/${JOB}`)).TaskGroups[0].Tasks;
      const task = (Name: string, args: readonly string[], fields: object): object => ({
        Name,
        Driver: "raw_exec",
        Config: { command: "bun", args: ["run", recorder, ...args] },
        Resources: { CPU: 10, MemoryMB: 256 },
        LogConfig: { Disabled: true },
        ...fields,
      });
      const Tasks = [
        task("run", (Config.args as string[]).slice(2), {
          Env: { ...Env, BUN_OPTIONS: "" },
          Templates: Templates!.filter(({ Envvars }) => Envvars),
        }),
        ...APP_SERVICES.map((service) => {
          const { data, destination } = variableEnvTemplate(appEnvironment(environment, service));
          return task(service, [], { Templates: [{ EmbeddedTmpl: data, DestPath: destination, Envvars: true }] });
        }),
      ];
      await nomad.call("POST", "jobs", {
        Job: {
          ID: JOB,
          Type: "batch",
          Periodic: { Enabled: true, SpecType: "cron", Spec: "0 0 1 1 * 2099" },
          TaskGroups: [{ Name: "group", Tasks }],
        },
      });
      await nomad.call("POST", `job/${JOB}/periodic/force`);
    }

    beforeAll(async () => {
      [nomad, terraform] = [new NomadAgent(namespace), new TerraformFolder()];
      await nomad.start();
      const { SecretID } = await nomad.call<{ SecretID: string }>("POST", "acl/token", { Type: "management" });
      terraform.write("main.tf.json", synthesizeTexts(environment, nomad.address, SecretID));
      for (const args of [["init"], ["apply", "-auto-approve"]]) {
        const { status, output } = await terraform.run(...args);
        if (status !== 0) throw new Error(output);
      }
      await storeSecrets();
      await runRecorders();
    }, 240_000);
    afterAll(async () => {
      terraform.remove();
      await nomad.stop();
    }, 60_000);

    test("a user-declared job receives its command arguments, settings and secrets unchanged", async () => {
      const { args, env } = await receivedBy("run");
      expect(args).toEqual(["echo", ...texts]);
      expect(env).toMatchObject({ ...nameTexts("SHARED", texts), ...nameTexts("OWN", texts), ...secrets });
    }, 90_000);

    test.each(APP_SERVICES)(
      "the %s service receives its settings unchanged",
      async (service) => {
        expect((await receivedBy(service)).env).toMatchObject(nameTexts("SHARED", texts));
      },
      90_000,
    );
  },
);
