/** A restore reads a real restic repository that a backup locks at the last moment. Docker is a double. */
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pollUntil } from "../../../scripts/command/poll";
import { buildDumpSnapshotScript, buildRestoreSnapshotScript } from "../../../scripts/data/restore/fetch/fetch";
import type { ResticRepository } from "../../../scripts/data/restore/node/repository";
import { SECRETS_FOLDER_PREFIX } from "../../../scripts/data/restore/node/shell";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { resticMissing } from "../backup/support/restic-task";

const KEY = "the-key-of-the-backups";
const CONTENT = "the only copy\n";
const CAN_MOUNT = spawnSync("unshare", ["--mount", "true"]).status === 0;

jest.setTimeout(180_000);

describeUnless(resticMissing(), "a restore's access to the repository", () => {
  let folder: string;
  const at = (...path: string[]): string => join(folder, ...path);
  const locks = (): string => at("gvfx-backup/restic/locks");
  const repository = (key = KEY): ResticRepository => ({
    image: "restic",
    key,
    place: { kind: "local", volumesRoot: folder },
  });
  const latest = { id: "latest" };

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "gvfx-locks-"));
    for (const name of ["programs", "engine"]) mkdirSync(at(name));
    symlinkSync(join(__dirname, "doubles/docker.mjs"), at("programs/docker"));
    const env = { ...process.env, RESTIC_PASSWORD: KEY, RESTIC_REPOSITORY: at("gvfx-backup/restic") };
    execFileSync("restic", ["--no-cache", "init"], { env });
    execFileSync("restic", ["--no-cache", "backup", "--stdin", "--stdin-filename", "file"], { env, input: CONTENT });
    // `restic key passwd` holds an exclusive lock while it waits for the new password.
    const holder = spawn("restic", ["--no-cache", "key", "passwd"], { env, stdio: ["pipe", "ignore", "ignore"] });
    await pollUntil(
      async () => readdirSync(locks()),
      (names) => names.some((name) => /^[0-9a-f]{64}$/.test(name)),
      { ms: 60_000, everyMs: 100 },
    );
    holder.kill("SIGKILL");
    await once(holder, "exit");
    cpSync(locks(), at("exclusive"), { recursive: true });
  });
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  /** @param beforeRead shell commands to run just before the first `restic restore` or `restic dump` */
  function runScript(script: string, beforeRead = ":", prefix: string[] = []) {
    for (const name of readdirSync(locks())) rmSync(join(locks(), name));
    rmSync(at("reads"), { force: true });
    const restic = execFileSync("sh", ["-c", "command -v restic"], { encoding: "utf8" }).trim();
    const intercept = `case " $* " in *" restore "* | *" dump "*) [ -e ${at("reads")} ] || { ${beforeRead}; }; echo "$*" >>${at("reads")} ;; esac`;
    writeFileSync(at("programs/restic"), `#!/bin/sh\n${intercept}\nexec ${restic} "$@"\n`, { mode: 0o755 });
    const env = { PATH: `${at("programs")}:${process.env.PATH}`, DOCKER_DOUBLE: at("engine") };
    writeFileSync(at("script.sh"), script.replace(SECRETS_FOLDER_PREFIX, at("secrets.")));
    const [program, ...args] = [...prefix, "sh", at("script.sh")];
    const { status, stdout, stderr } = spawnSync(program, args, { env, timeout: 150_000 });
    return { status, stdout, stderr: String(stderr) };
  }
  const lock = (): string => `cp ${at("exclusive")}/* ${locks()}`;
  const lockBriefly = (): string => `${lock()}; (sleep 4; rm ${locks()}/*) >/dev/null 2>&1 & :`;
  const unpack = (archive: Buffer): string => execFileSync("tar", ["-xOf", "-"], { input: archive, encoding: "utf8" });

  test("a restore on the repository's node waits until an exclusive restic lock is released, and then succeeds", () => {
    const result = runScript(buildRestoreSnapshotScript(repository(), latest, at("restored")), lockBriefly());
    expect(result).toMatchObject({ status: 0, stderr: "" });
    expect(readFileSync(at("restored/file"), "utf8")).toBe(CONTENT);
    expect(readFileSync(at("reads"), "utf8")).not.toContain("--no-lock");
  });

  test("a restore to another node waits until an exclusive restic lock is released, and streams an archive with only the snapshot's data", () => {
    const result = runScript(buildDumpSnapshotScript(repository(), latest), lockBriefly());
    expect(result).toMatchObject({ status: 0, stderr: "" });
    expect(unpack(result.stdout)).toBe(CONTENT);
    expect(readFileSync(at("reads"), "utf8")).not.toContain("--no-lock");
  });

  test("a restore reads the repository despite a restic lock that is never released, and does not remove that lock", () => {
    const result = runScript(buildDumpSnapshotScript(repository(), latest), lock());
    expect(result).toMatchObject({ status: 0, stderr: "" });
    expect(unpack(result.stdout)).toBe(CONTENT);
    expect(readdirSync(locks())).toEqual(readdirSync(at("exclusive")));
  });

  describeUnless(CAN_MOUNT ? undefined : "no mount namespace can be created", "on a read-only disk", () => {
    test("the repository is read with --no-lock on the first attempt", () => {
      const volume = at("gvfx-backup");
      const readOnly = ["unshare", "--mount", "sh", "-ec", 'mount -o bind,ro "$0" "$0"; exec "$@"', volume];
      const result = runScript(buildDumpSnapshotScript(repository(), latest), ":", readOnly);
      expect(result).toMatchObject({ status: 0, stderr: "" });
      expect(unpack(result.stdout)).toBe(CONTENT);
      expect(readFileSync(at("reads"), "utf8")).toMatch(/^.* --no-lock dump .*\n$/);
    });
  });

  test.each([
    ["on the same node", () => buildRestoreSnapshotScript(repository(), { id: "0123abcd" }, at("missing"))],
    ["on another node", () => buildDumpSnapshotScript(repository(), { id: "0123abcd" })],
  ])(
    "a restore %s fails without a retry on a restic error that is not about a lock, such as an unknown snapshot",
    (_where, script) => {
      expect(runScript(script())).toMatchObject({ status: 1, stderr: expect.stringContaining("0123abcd") });
      expect(readFileSync(at("reads"), "utf8").trim().split("\n")).toHaveLength(1);
    },
  );

  test("a restore with the wrong repository key fails with an error that names BACKUP_KEY", () => {
    const result = runScript(buildDumpSnapshotScript(repository("another key"), latest));
    expect(result).toMatchObject({ status: 1, stderr: expect.stringContaining("BACKUP_KEY") });
  });
});
