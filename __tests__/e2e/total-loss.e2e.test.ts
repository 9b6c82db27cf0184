/**
 * A lost laptop, a lost secret store, and then the loss of everything but an S3 bucket and the kit:
 * `npm run test:total-loss`.
 * Each laptop is a fresh clone of HEAD, and the commands are the runbooks'. With GVFX_E2E_KEEP and GVFX_E2E_REUSE, `-t`
 * repeats a step.
 */
import { existsSync, cpSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { kvPaths } from "../../contracts/kv";
import { deployStack } from "../../scripts/deploy/deploy";
import { readSecrets } from "../../scripts/keys/kit/secrets";
import { selectLocalImagesToPush } from "../../lab/commands/app-source";
import { LabRegistry } from "../../lab/commands/registry";
import { synthesizeLab } from "../../lab/commands/terraform";
import { connect } from "../../scripts/systems/connect";
import { LabDockerClient } from "../../lab/systems/docker";
import { connectToLegacyHost } from "../../migration/systems/legacy-host";
import { run } from "../../scripts/systems/run";
import { Terraform } from "../../scripts/systems/terraform/terraform";
import { describeUnless } from "../systems/terraform/support/terraform";
import { awaitStream, backup, rehearse, type Fingerprint } from "./support/backups";
import { readFile, storeFile } from "./support/convex-writer";
import {
  requestConsul,
  environment,
  gvfxLab,
  gvfxLease,
  lab,
  LAB,
  labMissing,
  namespace,
  runsSince,
} from "./support/lab-fixture";
import {
  attachS3,
  detachS3,
  expectRestored,
  readFingerprint,
  REBUILT,
  removeS3,
  startLabWithS3,
  stopWorker,
} from "./support/off-site";
import { Operator } from "./support/runbook";
import { readRunbook } from "./support/runbook-parts";
import { prepareMachines } from "./support/runbook-replace";
import { GVFX } from "./support/runbook-text";
import { log, secondsSince, step } from "./support/sequence";

const CHECKOUT = process.cwd();
const FOLDER = join(tmpdir(), "gvfx-total-loss");
const PASSPHRASE = "correct horse battery staple";
const KEYS = kvPaths(namespace);
const engine = new LabDockerClient();

const kitFile = (name: string): string => join(FOLDER, `${name}.age`);
const withKit = (kit: string, next = "") => ({
  values: { KIT: kitFile(kit), NEW_FILE: kitFile(next) },
  passphrase: PASSPHRASE,
});

/** What the platform held before its loss. */
interface Before {
  readonly fingerprint: Fingerprint;
  readonly file: { readonly storageId: string; readonly content: string };
  readonly secrets: unknown;
}
const readBefore = (): Before => JSON.parse(readFileSync(join(FOLDER, "before.json"), "utf8")) as Before;

/** The lab's helpers read states from the working folder. */
async function useClone(name: string): Promise<void> {
  const clone = join(FOLDER, name);
  if (!existsSync(clone)) {
    await run("git", ["clone", "--quiet", CHECKOUT, clone]);
    symlinkSync(join(CHECKOUT, "node_modules"), join(clone, "node_modules"));
  }
  process.chdir(clone);
}

const readKey = async (key: string): Promise<string> => (await requestConsul(`/v1/kv/${key}?raw`)).text;
const storedSecrets = async () => (await readSecrets(environment, connect(environment).secrets("read"))).secrets;

async function kitState(operator: Operator): Promise<string> {
  const { output } = await run(process.execPath, ["scripts/gvfx.mjs", "status", "--json"], {
    env: { GVFX_ENV: operator.selector },
    accept: [0, 1, 3],
  });
  return (JSON.parse(output) as { kit: { state: string } }).kit.state;
}

describeUnless(labMissing(), "total loss", () => {
  afterAll(async () => {
    process.chdir(CHECKOUT);
    if (process.env.GVFX_E2E_KEEP) return;
    await removeS3();
    rmSync(FOLDER, { recursive: true, force: true });
  });

  step("setup: a lab starts with its off-site backups going to an S3 server outside the lab", 20, async () => {
    if (!process.env.GVFX_E2E_REUSE) rmSync(FOLDER, { recursive: true, force: true });
    mkdirSync(FOLDER, { recursive: true, mode: 0o700 });
    await useClone("first");
    await startLabWithS3();
  });

  step("the restore rehearsal job restores both the local and the S3 backup repository", 12, async () => {
    await useClone("first");
    const status = await rehearse(["local", "s3"]);
    expect([status.localFailure, status.s3Failure]).toEqual([undefined, undefined]);
    log(`  local ${status.localSeconds} s, off-site ${status.s3Seconds} s`);
  });

  step("status reports the recovery kit as missing until one is created", 3, async () => {
    await useClone("first");
    const operator = new Operator(LAB);
    expect(await kitState(operator)).toBe("missing");
    await operator.run(`${GVFX} kit create KIT`, withKit("first"));
    await operator.run(`${GVFX} deploy app`);
    expect(await kitState(operator)).toBe("current");
  });

  step(
    "after the operator's laptop is lost, a fresh clone restored from the recovery kit manages the platform with no pending change",
    8,
    async () => {
      await useClone("second");
      const operator = new Operator(LAB);
      const { restore, compare } = operator.read("laptop-lost");
      await operator.act(restore, withKit("first"));
      expect(await operator.runAll(restore.checkCommands, withKit("first"))).not.toContain("written");
      // Stands in for the operator's own credentials, which no kit holds: the SSH key, and Consul's and Vault's tokens.
      for (const file of [".gvfx/state/lab/lab.tfstate", ".gvfx/lab/ca"])
        cpSync(join(FOLDER, "first", file), file, { recursive: true });
      const diff = await operator.awaitChecks(compare.checkCommands, 120);
      for (const stack of ["foundation", "data-plane", "app", "cutover"]) expect(diff).toContain(`${stack}: no change`);
      expect(await operator.run(`${GVFX} deploy`)).not.toContain("deployed in");
      expect(await kitState(operator)).toBe("current");
      rmSync(join(FOLDER, "first"), { recursive: true });
    },
  );

  step(
    "after the secret store (Vault) is lost, the recovery kit restores every secret into a new one",
    10,
    async () => {
      await useClone("second");
      const operator = new Operator(LAB);
      const secrets = await storedSecrets();
      const { loadKeys, find, restore, verify } = operator.read("secret-store-lost");
      await prepareMachines(operator, ["openbao"]);
      await operator.act(find);
      expect(await operator.runAll(find.checkCommands, { accept: [1] })).toContain("BACKUP_KEY");
      await operator.run(`${GVFX} data backups --from s3`, { accept: [1, 2] });
      await operator.run(`${loadKeys}; ${GVFX} data backups --from s3`, withKit("first"));
      await operator.act(restore, withKit("first"));
      await operator.runAll(restore.checkCommands);
      expect(await storedSecrets()).toEqual(secrets);
      await operator.act(verify, withKit("first", "second"));
      await operator.awaitChecks(verify.checkCommands, 180);
      await backup();
    },
  );

  step(
    "setup for the rebuild: the last writes are backed up to S3, and then the whole lab is destroyed",
    8,
    async () => {
      await useClone("second");
      // The kit must say that Nomad trades: the rebuilt platform may still not start to.
      expect(await readKey(KEYS.workerOwner)).toBe("nomad");
      await stopWorker();
      const file = await storeFile(1_000);
      await awaitStream();
      const before: Before = { file, fingerprint: await readFingerprint(), secrets: await storedSecrets() };
      await awaitStream();
      await backup();
      expect(await readFingerprint()).toEqual(before.fingerprint);
      expect(before.fingerprint.convex).toContainEqual(expect.objectContaining({ name: "ingestion_runs" }));
      writeFileSync(join(FOLDER, "before.json"), JSON.stringify(before), { mode: 0o600 });
      await detachS3();
      await gvfxLab("down");
      process.chdir(CHECKOUT);
      rmSync(join(FOLDER, "second"), { recursive: true });
      expect(await engine.lines(["ps", "--all", "--quiet", "--filter", "name=^gvfx-lab-"])).toEqual([]);
      expect(await engine.lines(["volume", "ls", "--quiet", "--filter", "name=^gvfx-lab-"])).toEqual([]);
    },
  );

  describe("rebuild", () => {
    const page = readRunbook("total-loss", environment);
    const { files, cluster, secrets, data, app, resume, verify } = page;
    const kits = withKit("second", "third");
    let began = Date.now();

    /** Returns an operator in the shell that the runbook has set up by then. */
    async function openShell(): Promise<Operator> {
      await useClone("third");
      const operator = new Operator(REBUILT);
      await operator.source(page.shell);
      return operator;
    }

    step("the recovery kit's files are restored into a fresh clone, and blank machines are prepared", 10, async () => {
      await useClone("third");
      const operator = new Operator(REBUILT);
      await operator.act(files, kits);
      // Stands in for the operator who prepares machines, Consul, Vault and a registry.
      const registry = new LabRegistry(operator.env, lab, selectLocalImagesToPush(lab, undefined));
      const lock = registry.lock();
      await synthesizeLab(REBUILT);
      await deployStack(operator.env, "lab", { terraform: new Terraform(operator.env), say: () => undefined });
      await registry.distribute(() => undefined);
      expect(registry.lock()).toEqual(lock);
      await attachS3();
    });

    step("the total-loss runbook starts an empty cluster on blank machines", 12, async () => {
      await useClone("third");
      began = Date.now();
      const operator = new Operator(REBUILT);
      await operator.act(cluster, kits);
      await operator.runAll(cluster.checkCommands);
    });

    step(
      "the recovery kit's secrets are restored into the new cluster, and the data plane refuses to deploy before its data is restored",
      5,
      async () => {
        const operator = await openShell();
        expect(await operator.follow(page.storeSecrets, kits)).toContain("Consul rejects CONSUL_SNAPSHOT_TOKEN");
        expect(await storedSecrets()).toEqual(readBefore().secrets);
        await operator.follow(page.replaceToken);
        await operator.runAll(secrets.checkCommands);
        expect([await readKey(KEYS.workerOwner), await readKey(KEYS.traffic)]).toEqual(["nobody", "nomad"]);
        expect(await operator.run(`${GVFX} deploy data-plane --alone`, { accept: [1] })).toContain(
          "not the first boot",
        );
      },
    );

    step("the data is restored from S3", 12, async () => {
      const operator = await openShell();
      await operator.act(data, kits);
      await operator.runAll(data.checkCommands);
    });

    step(
      "after the restore from S3, every table and an uploaded file have the same content as before the loss",
      3,
      async () => {
        await useClone("third");
        const { fingerprint, file } = readBefore();
        await expectRestored(fingerprint);
        expect(await readFile(file.storageId)).toBe(file.content);
      },
    );

    step("the rebuilt app serves requests, but no worker runs until the operator resumes trading", 12, async () => {
      const operator = await openShell();
      // A new lab's legacy host starts its worker, which had been stopped before the loss.
      await connectToLegacyHost(connect(operator.env)).stop("worker");
      const since = new Date();
      await operator.act(app, kits);
      await operator.runAll(app.checkCommands);
      log(`  from blank machines to a serving API: ${secondsSince(began)} s`);
      expect(await gvfxLease("status")).toMatchObject({ verdict: "nobody" });
      expect(await runsSince(since)).toEqual([]);
    });

    step("the runbook's last steps resume trading and off-site backups on the rebuilt platform", 10, async () => {
      const operator = await openShell();
      await operator.act(resume, kits);
      await awaitStream();
      expect((await backup()).warning).toBeUndefined();
      await operator.awaitChecks([...resume.checkCommands, ...verify.checkCommands], 240);
      expect(await kitState(operator)).toBe("current");
    });
  });
});
