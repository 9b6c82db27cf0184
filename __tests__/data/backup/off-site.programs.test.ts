/**
 * The off-site guide and runbook with real MinIO, mc, restic and Postgres. In the restore, ssh, the container engine
 * and the restored object store are doubles.
 */
import { chmodSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { AwsClient } from "aws4fetch";
import { Command } from "commander";
import { UNPINNED_IMAGES } from "../../../contracts/images";
import { port } from "../../../contracts/units";
import { silentProgress } from "../../../scripts/command/progress";
import { restoreCommands } from "../../../scripts/data/restore/command";
import type { RestoreReport } from "../../../scripts/data/restore/actions/report";
import type { RestoreClients } from "../../../scripts/data/restore/restore-access";
import type { S3AccessKey } from "../../../scripts/health/doctor/checks/backup-bucket-probe";
import { parsed } from "../../command/support/parsed";
import { environment } from "../../jobs/support/example-environment";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { HAS_RESTIC, makeBackup, POSTGRES_BIN } from "../restore/support/backup-fixture";
import { isInstalled, MinioServer } from "./support/minio-server";
import { followOffSiteGuide, readCommands, runAsAdministrator } from "./support/off-site-guide";
import { ResticTask } from "./support/restic-task";
import { RunFolder } from "./support/run-folder";

const RUNBOOK = "docs/runbooks/off-site.md";
const [OLD_BUCKET, NEW_BUCKET] = ["gvfx-backups", "gvfx-backups-2"];
const BACKUP_KEY = "the key";
const REGION = "us-east-1";
const installed = POSTGRES_BIN && HAS_RESTIC && isInstalled("minio") && isInstalled("mc");

jest.setTimeout(600_000);

describeUnless(
  installed ? undefined : "needs Postgres, restic, minio and mc",
  "the off-site backup history in S3",
  () => {
    const minio = new MinioServer(100);
    let folder: RunFolder;
    let restores = 0;
    beforeAll(() => {
      folder = new RunFolder();
      chmodSync(folder.root, 0o755);
      return minio.create();
    });
    afterAll(async () => {
      await minio.remove();
      folder.remove();
    });

    const repositoryIn = (bucket: string) => `s3:${minio.url}/${bucket}/production`;
    const asAdministrator = (script: string) => runAsAdministrator(minio, script);
    const asNode = ({ accessKeyId, secretAccessKey }: S3AccessKey, script: string) =>
      minio.runScript(
        `cd; echo junk >junk; export MC_REGION=${REGION}
      export MC_HOST_node=${minio.url.replace("//", `//${accessKeyId}:${secretAccessKey}@`)}; ${script}`,
      );
    const listVersions = (bucket: string) => asAdministrator(`mc ls --recursive --versions offsite/${bucket}`);
    const hashFiles = (bucket: string) =>
      asAdministrator(
        `mc mirror offsite/${bucket} ${bucket} >/dev/null; cd ${bucket}; find . -type f | sort | xargs sha256sum`,
      );

    /** Runs a `gvfx data` command on blank nodes. */
    async function gvfxData(args: readonly string[], bucket: string, key: S3AccessKey) {
      const root = join(folder.root, `restore-${++restores}`);
      for (const each of ["server-1", "server-2", "engine", "programs"])
        mkdirSync(join(root, each), { recursive: true });
      for (const double of ["docker.mjs", "mc.sh", "ssh.sh"])
        symlinkSync(join(__dirname, "../restore/doubles", double), join(root, "programs", double.split(".")[0]));
      const nodes = environment.nodes.map((node) => ({ ...node, volumesRoot: join(root, node.name) }));
      const place = { kind: "s3", repository: repositoryIn(bucket), region: REGION, ...key } as const;
      const refuse = (): never => {
        throw new Error("this restore needs only S3");
      };
      const access: RestoreClients = {
        images: UNPINNED_IMAGES,
        references: ["restic", "postgres", "minio", "mc"],
        machine: (name) => ({ name, user: "root", host: "127.0.0.1", port: port(22), hostKey: "ssh-ed25519 AAAA" }),
        repository: async (from) => (from.kind === "s3" ? { image: "restic", key: BACKUP_KEY, place } : refuse()),
        objectstore: async () => ({ rootUser: "root", rootPassword: "root-password" }),
        jobs: refuse,
        recordHalt: refuse,
        haltTrading: refuse,
        sshVariables: { PATH: `${root}/programs:${process.env.PATH}`, DOCKER_DOUBLE: `${root}/engine`, POSTGRES_BIN },
      };
      const result = { output: "", errors: "" };
      const write = (text: string) => void (result.output += text);
      const logError = (text: string) => void (result.errors += text);
      const io = { variables: {}, access: () => access, progress: silentProgress, reports: root, write, logError };
      const program = new Command();
      for (const command of restoreCommands(() => ({ ...environment, nodes }), io)) program.addCommand(command);
      await parsed(program, [...args, "--json"], logError);
      const code = process.exitCode;
      process.exitCode = undefined;
      if (code !== 0) throw new Error(`exit ${code}: ${result.errors}${result.output}`);
      return result.output;
    }

    test("can be erased with the nodes' S3 key if the bucket is unversioned", async () => {
      const key = await followOffSiteGuide(minio, "plain", (guide) => guide.replace("--with-lock", ""));
      await asNode(key, "mc cp junk node/plain/production/config");
      expect(await listVersions("plain")).toContain("production/config");
      await asNode(key, "mc rm --recursive --force node/plain");
      expect(await listVersions("plain")).toBe("");
    });

    test("can be moved from the root of an unversioned bucket to a new bucket with the runbook's copy commands", async () => {
      await asAdministrator("mc mb offsite/existing; echo pack >pack; mc cp pack offsite/existing/data/00/");
      await followOffSiteGuide(minio, "moved");
      const values = `OLD_BUCKET=existing BUCKET=moved FOLDER= TIME=${new Date().toISOString()}`;
      await asAdministrator(`${values}\n${readCommands(RUNBOOK, "Copy the history")}`);
      expect(await asAdministrator("mc cat offsite/moved/data/00/pack")).toBe("pack\n");
    });

    test("is protected from the nodes' S3 key, which can neither change or delete object versions nor change the bucket's settings", async () => {
      const key = await followOffSiteGuide(minio, "guarded");
      const client = new AwsClient({ ...key, service: "s3", region: REGION, retries: 0 });
      const object = `${minio.url}/guarded/production/config`;
      const version = (await client.fetch(object, { method: "PUT", body: "kept" })).headers.get("x-amz-version-id");
      for (const method of ["DELETE", "PUT"])
        expect((await client.fetch(`${object}?versionId=${version}`, { method })).status).toBe(403);
      await asAdministrator("mc ilm rule export offsite/guarded | sed 's/:30/:1/' >short.json");
      for (const command of [
        "rm --recursive --force --versions node/guarded",
        "rm --force --purge node/guarded/production",
        "rb --force node/guarded",
        "version suspend node/guarded",
        "ilm rule import node/guarded <short.json",
        "anonymous set public node/guarded",
        "retention set --default compliance 1y node/guarded",
        "ls node/convex-files",
      ])
        await expect(asNode(key, `mc ${command}`)).rejects.toThrow(/Access Denied|forbidden|Insufficient permissions/);
      expect(await asAdministrator(`mc cat --version-id ${version} offsite/guarded/production/config`)).toBe("kept");
      expect(JSON.parse(await asAdministrator("mc ilm rule export offsite/guarded")).Rules).toEqual([
        {
          ID: expect.any(String),
          Status: "Enabled",
          Expiration: { ExpiredObjectDeleteMarker: true },
          NoncurrentVersionExpiration: { NoncurrentDays: 30 },
        },
      ]);
    });

    test("is written and pruned with the nodes' S3 key, and the runbook recovers it exactly after that key overwrote and deleted every file", async () => {
      const task = new ResticTask(folder);
      const runJob = (bucket: string, key: S3AccessKey): void => {
        const { status } = task.start({
          S3_REPOSITORY: repositoryIn(bucket),
          S3_REGION: REGION,
          BACKUP_S3_KEY_ID: key.accessKeyId,
          BACKUP_S3_SECRET_KEY: key.secretAccessKey,
          KEEP_LAST: bucket === OLD_BUCKET ? "1" : "2",
        });
        expect([status, folder.readStep("copy-failed")]).toEqual([0, undefined]);
      };
      const oldKey = await followOffSiteGuide(minio, OLD_BUCKET);
      runJob(OLD_BUCKET, oldKey);
      // The restarted task copies this real backup, which expires the first, fake one.
      const backup = makeBackup(folder.root);
      backup.seal();
      backup.store(task.local, BACKUP_KEY);
      writeFileSync(join(task.volume, "prune-due-s3"), "");
      runJob(OLD_BUCKET, oldKey);
      for (const pruned of ["snapshots", "data"])
        expect(await listVersions(OLD_BUCKET)).toContain(`DEL production/${pruned}/`);

      const [list, restore] = [...readCommands(RUNBOOK, "Restore from the copy").matchAll(/gvfx -- data (.+)/g)].map(
        ([, args]) => args.split(" "),
      );
      const { snapshot, convex, tables } = JSON.parse(await gvfxData(restore, OLD_BUCKET, oldKey)) as RestoreReport;
      expect(JSON.stringify(convex)).toContain("bingx_trades");
      const files = await hashFiles(OLD_BUCKET);
      await asNode(oldKey, `mc cp junk node/${OLD_BUCKET}/production/locks/held`);
      const time = new Date().toISOString();

      await asNode(
        oldKey,
        `for file in $(mc find node/${OLD_BUCKET}); do mc cp junk "$file"; done
      mc rm --recursive --force node/${OLD_BUCKET}`,
      );
      expect(await asAdministrator(`mc ls --recursive offsite/${OLD_BUCKET}`)).toBe("");
      await asNode(
        oldKey,
        `for file in config snapshots/forged; do mc cp junk node/${OLD_BUCKET}/production/$file; done`,
      );
      await expect(gvfxData(list, OLD_BUCKET, oldKey)).rejects.toThrow("the backups cannot be read");

      const check = readCommands(RUNBOOK, "Check an erased repository")
        .replace("YOUR_BUCKET", OLD_BUCKET)
        .replace("YOUR_KEY_ID", oldKey.accessKeyId)
        .replace("YOUR_FOLDER", "production")
        .replace("YOUR_TIME", time)
        .replace("YOUR_NEW_BUCKET", NEW_BUCKET);
      const follow = (heading: string) => asAdministrator(check + readCommands(RUNBOOK, heading));
      expect(await follow("Revoke the key, and stop the expiry")).toContain("DEL config");
      await expect(asNode(oldKey, `mc ls node/${OLD_BUCKET}`)).rejects.toThrow(/Access Key Id .* does not exist/);
      await expect(asAdministrator(`mc ilm rule export offsite/${OLD_BUCKET}`)).rejects.toThrow("does not exist");
      const newKey = await followOffSiteGuide(minio, NEW_BUCKET);
      // The copy can be repeated, as after an interruption.
      await follow("Copy the history");
      await follow("Copy the history");
      expect(await hashFiles(NEW_BUCKET)).toBe(files);
      expect(await gvfxData(list, NEW_BUCKET, newKey)).toContain(snapshot);
      const report: unknown = JSON.parse(await gvfxData(restore, NEW_BUCKET, newKey));
      expect(report).toMatchObject({ verdict: "proven", snapshot, convex, tables, references: 2, problems: [] });

      task.nextRun();
      runJob(NEW_BUCKET, newKey);
      for (const kept of [snapshot, " base run-2 "]) expect(folder.readStep("s3")).toContain(kept);
    });
  },
);
