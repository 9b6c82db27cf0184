/** The runbooks for data checksums and for a minor upgrade of Postgres, executed from their own text. */
import { readFileSync, writeFileSync } from "node:fs";
import { imageReference } from "../../contracts/images";
import { JOBS } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import { readEnvironmentImageLock } from "../../environments/files";
import { getBackupNode } from "../../environments/schema";
import { rewriteImageRepositoryToLoopback } from "../../lab/commands/registry";
import { LabDockerClient } from "../../lab/systems/docker";
import { postgresVolumeFolder } from "../../scripts/systems/platform-postgres";
import { describeUnless } from "../systems/terraform/support/terraform";
import { A_BACKUP, awaitStream, backupStatus, streamStatus } from "./support/backups";
import {
  requestApp,
  environment,
  eventually,
  inMachine,
  lab,
  LAB,
  labMissing,
  namespace,
  nomadJson,
  running,
  setJobStopped,
} from "./support/lab-fixture";
import type { Operator } from "./support/runbook";
import { restoreOperator } from "./support/runbook-data-node";
import { GVFX } from "./support/runbook-text";

jest.setTimeout(Duration.minutes(10).milliseconds);

/** Read-only commands, which wait for recovery. */
const REPEATED = /SHOW data_checksums|lease status|data backups/;
const RECOVER_WITHIN_S = 120;

const onDataNode = async (...command: string[]) =>
  (await inMachine(environment.dataPlane.node, ...command)).output.trim();
const pinnedImage = () => imageReference(environment.images.postgres, readEnvironmentImageLock(environment).postgres);
const serverImage = () =>
  onDataNode(
    "sh",
    "-ec",
    `docker ps -qf volume=${postgresVolumeFolder(environment)} | xargs -r docker inspect -f '{{.Config.Image}}'`,
  );

/** Pushes a double of another release: the lab's image with one more Dockerfile instruction. */
async function publish(tag: string, instructions: string): Promise<void> {
  const docker = new LabDockerClient();
  const name = `${rewriteImageRepositoryToLoopback(environment.images.postgres, environment.images.registry, lab)}:${tag}`;
  await docker.text(["build", "--tag", name, "-"], { input: `FROM ${lab.sources.postgres}\n${instructions}\n` });
  await docker.text(["push", name]);
  await docker.text(["image", "rm", name]);
}

describeUnless(labMissing(), "Postgres runbooks", () => {
  let operator: Operator;
  beforeAll(async () => {
    operator = await restoreOperator(LAB);
  });

  /** Runs a page. Asserts that the stream continues, and that a base backup follows the server's restart. */
  async function follow({ commands }: { commands: readonly string[] }): Promise<void> {
    await awaitStream();
    const { stream } = await streamStatus();
    for (const command of commands)
      await (REPEATED.test(command) ? operator.awaitChecks([command], RECOVER_WITHIN_S) : operator.run(command));
    const [started] = await requestApp("SELECT floor(extract(epoch FROM pg_postmaster_start_time())) * 1000");
    await eventually(A_BACKUP, async () =>
      expect(Date.parse((await backupStatus()).base)).toBeGreaterThanOrEqual(Number(started)),
    );
    await awaitStream();
    expect((await streamStatus()).stream).toBe(stream);
  }

  test("the enable-checksums runbook turns on data checksums in a database that was created without them", async () => {
    expect(await requestApp("SHOW data_checksums")).toEqual(["on"]);
    await setJobStopped(JOBS.postgres, true);
    try {
      await eventually(RECOVER_WITHIN_S, async () => expect(await serverImage()).toBe(""));
      const options = ["--rm", "--network=none", "--user=postgres", `--volume=${postgresVolumeFolder(environment)}:/v`];
      await onDataNode(
        "docker",
        "run",
        ...options,
        "--entrypoint=pg_checksums",
        pinnedImage(),
        "--disable",
        "/v/pgdata",
      );
    } finally {
      await setJobStopped(JOBS.postgres, false);
    }
    await eventually(RECOVER_WITHIN_S, async () => {
      const [{ JobVersion }] = await running(JOBS.postgres);
      const deployment = await nomadJson(`/v1/job/${JOBS.postgres}/deployment?namespace=${namespace}`);
      expect(deployment).toMatchObject({ JobVersion, Status: "successful" });
    });
    expect(await requestApp("SHOW data_checksums")).toEqual(["off"]);

    await follow(operator.read("enable-checksums"));
    expect(await requestApp("SHOW data_checksums")).toEqual(["on"]);
  });

  test("deploying a Postgres image of another major version is refused, and the running server is not restarted", async () => {
    const program = "/usr/local/sbin/postgres";
    await publish(
      "99",
      `RUN printf '#!/bin/sh\\necho "postgres (PostgreSQL) 99.1"\\n' >${program} && chmod +x ${program}`,
    );
    const lock = readFileSync(environment.images.lockFile!);
    const started = await requestApp("SELECT pg_postmaster_start_time()");
    try {
      await operator.run(`${GVFX} images resolve postgres=99`);
      expect(await operator.run(`${GVFX} deploy data-plane --alone`, { accept: [1] })).toContain(
        "the new image has 99",
      );
    } finally {
      writeFileSync(environment.images.lockFile!, lock);
    }
    expect(await requestApp("SELECT pg_postmaster_start_time()")).toEqual(started);
  });

  test("a minor upgrade replaces the image, and the next base backup records it", async () => {
    const before = await serverImage();
    await publish("17-bookworm", `LABEL release=${Date.now()}`);
    const { commands } = operator.read("upgrade-postgres");
    await follow({ commands: commands.map((command) => command.replace("=TAG", "=17-bookworm")) });
    expect(await serverImage()).not.toBe(before);
    const { name, volumesRoot } = getBackupNode(environment);
    const manifests = await inMachine(name, "grep", "-rh", '"image"', `${volumesRoot}/${JOBS.backup}/manifests`);
    expect(manifests.output).toContain(pinnedImage());
  });
});
