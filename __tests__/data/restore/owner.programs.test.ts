/** Two restores on one node: only one holds the node's mutex, and neither removes anything of the other's. */
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { hostname } from "node:os";
import { buildPostgresProgramScript } from "../../../scripts/data/restore/verify/containers";
import { buildLoadObjectsIntoMinioScript } from "../../../scripts/data/restore/verify/objects";
import {
  buildRestoreRunCleanupScript,
  prefixScriptWithLockCheck,
  prefixScriptWithRunId,
  buildAcquireLockScript,
  parseLockOwner,
  buildReleaseLockScript,
} from "../../../scripts/data/restore/node/owner";
import { buildDumpSnapshotScript, buildRestoreSnapshotScript } from "../../../scripts/data/restore/fetch/fetch";
import { buildListBackupsScript, buildPrintManifestsScript } from "../../../scripts/data/restore/select/points-listing";
import type { ResticRepository } from "../../../scripts/data/restore/node/repository";
import { DOCKER_RUN_LABEL_OPTION, wrapRemoteShellScript } from "../../../scripts/data/restore/node/shell";
import { POINT } from "./support/facts";
import { twoNodes, type TwoNodes } from "./support/two-nodes";

const newId = (): string => randomBytes(6).toString("hex");
const DEAD = "deaddeaddead";
const OWNER = ".gvfx-restore-owner";
const IN_PLACE = ["--in-place", "--snapshot", "01234567", "--confirm", "production"];

let nodes: TwoNodes;
/** Simulates another run's action at the moment a job is stopped. */
let meanwhile: (job: string) => void;
beforeEach(async () => {
  meanwhile = () => undefined;
  nodes = twoNodes((job) => meanwhile(job));
  nodes.put("gvfx-postgres/old");
  nodes.put("gvfx-objectstore/old");
  await nodes.prove();
});
afterEach(() => nodes.remove());

const turnOf = (run: string): void => nodes.put(`${OWNER}/${run}`, "laptop 2026-11-26T11:00:00.000Z\n");
const turn = (): readonly string[] => (existsSync(nodes.at(OWNER)) ? readdirSync(nodes.at(OWNER)) : []);

describe("the restore mutex in the restore commands", () => {
  const UNDO = ["--undo", "--confirm", "production"];
  const DISCARD = ["--discard-old", "--confirm", "production"];
  const changing: readonly (readonly [string, readonly string[], string])[] = [
    ["a restore in place", IN_PLACE, "put in place in another run's turn"],
    ["an undo", UNDO, "undone in another run's turn"],
    ["the removal of what restores left", DISCARD, "discarded in another run's turn"],
  ];
  beforeEach(() => {
    for (const volume of ["gvfx-postgres", "gvfx-objectstore"]) nodes.put(`${volume}.before-restore-T1/older`);
  });

  test.each(changing)(
    "%s is refused while another run holds the mutex, and names the holder",
    async (_name, command, scene) => {
      turnOf(DEAD);
      await nodes.restores(scene, command);
      expect(nodes.calls).toEqual([]);
      expect(turn()).toEqual([DEAD]);
      expect([
        existsSync(nodes.at("gvfx-postgres/old")),
        existsSync(nodes.at("gvfx-postgres.before-restore-T1/older")),
        existsSync(nodes.at("gvfx-restore-01234567")),
      ]).toEqual([true, true, true]);
    },
  );

  test.each(changing)(
    "%s with --take-over takes the restore mutex from a dead run, removes that run's containers, and releases the mutex",
    async (_name, command) => {
      turnOf(DEAD);
      nodes.container("gvfx-restore-postgres-7", DEAD);
      nodes.container("gvfx-restore-minio-8", DEAD);
      expect(await nodes.gvfx("restore", ...command, "--take-over", DEAD)).toMatchObject({ code: 0, errorOutput: "" });
      expect([nodes.containers(), existsSync(nodes.at(OWNER))]).toEqual([[], false]);
    },
  );

  test("--take-over refuses an id other than that of the run holding the restore mutex, and a file path given as an id", async () => {
    turnOf(DEAD);
    expect(await nodes.gvfx("restore", ...IN_PLACE, "--take-over", newId())).toMatchObject({
      code: 1,
      errorOutput: expect.stringContaining(`--take-over ${DEAD}`),
    });
    expect(await nodes.gvfx("restore", ...UNDO, "--take-over", newId())).toMatchObject({
      code: 2,
      errorOutput: expect.stringContaining(`--take-over ${DEAD}`),
    });
    expect(turn()).toEqual([DEAD]);
    rmSync(nodes.at(OWNER), { recursive: true });
    await nodes.restores("taken over from what is no run", [...UNDO, "--take-over", "../../etc"]);
    expect(nodes.calls).toEqual([]);
  });

  test("a restore is refused, with a fix, if the mutex folder exists but names no holder", async () => {
    mkdirSync(nodes.at(OWNER));
    await nodes.restores("a turn that is nobody's", IN_PLACE);
    expect(nodes.calls).toEqual([]);
  });

  test("the restore mutex records the operator's host name while it is held, and is released even if the command fails", async () => {
    let seen: readonly string[] = [];
    meanwhile = () => (seen = turn().map((run) => `${run} ${readFileSync(nodes.at(OWNER, run), "utf8")}`));
    expect(await nodes.gvfx("restore", ...IN_PLACE)).toMatchObject({ code: 0 });
    expect(seen).toEqual([
      expect.stringMatching(new RegExp(`^[0-9a-f]{12} ${hostname()} 2026-11-26T12:00:0\\d\\.000Z\n$`)),
    ]);
    nodes.put("gvfx-restore-ffffffff/stamp", "T9\n");
    expect(await nodes.gvfx("restore", ...DISCARD)).toMatchObject({
      code: 2,
      errorOutput: expect.stringContaining("gvfx-restore-ffffffff"),
    });
    expect(existsSync(nodes.at(OWNER))).toBe(false);
  });

  test.each([
    ["a restore in place", IN_PLACE],
    ["an undo", UNDO],
  ])(
    "if %s loses its mutex to another run, it renames no volume, starts no job, and does not release the mutex",
    async (_name, command) => {
      const other = newId();
      meanwhile = (job) => job === "gvfx-postgres" && renameSync(nodes.at(OWNER, turn()[0]), nodes.at(OWNER, other));
      expect((await nodes.gvfx("restore", ...command)).code).toBe(2);
      expect(nodes.calls.filter((line) => line.startsWith("start"))).toEqual([]);
      expect([
        turn(),
        existsSync(nodes.at("gvfx-postgres/old")),
        existsSync(nodes.at("gvfx-restore-01234567/volumes/gvfx-postgres/new")),
      ]).toEqual([[other], true, true]);
    },
  );
});

describe("the restore mutex in the shell scripts that run on the node", () => {
  const run = (takenOver?: string) => ({ id: newId(), owner: nodes.at(OWNER), takenOver });

  test.each([
    ["of many that begin at once", undefined],
    ["of many that take over at once", DEAD],
  ])("one run %s gets the mutex, and the others learn who holds it", async (_name, dead) => {
    if (dead !== undefined) turnOf(dead);
    const runs = Array.from({ length: 12 }, () => run(dead));
    const answers = await Promise.all(
      runs.map((each) => nodes.sh(buildAcquireLockScript(each, "here 2026-11-26T12:00:00.000Z"))),
    );
    const winners = runs.filter((_, index) => answers[index].lines.includes("mine"));
    expect(answers.map(({ status }) => status)).toEqual(runs.map(() => 0));
    expect([winners.length, turn()]).toEqual([1, [winners[0]?.id]]);
    for (const { lines } of answers.filter(({ lines }) => !lines.includes("mine")))
      expect([winners[0].id, undefined, dead]).toContain(parseLockOwner(lines)?.run);
  });

  test("a run whose restore mutex was taken over can neither release it nor run scripts; failing to create the mutex folder is an error", async () => {
    const [first, second] = [run(), run()];
    await nodes.sh(buildAcquireLockScript(first, "here now"));
    await nodes.sh(buildAcquireLockScript({ ...second, takenOver: first.id }, "there later"));
    expect((await nodes.sh(buildReleaseLockScript(first))).status).toBe(0);
    expect([turn(), readFileSync(nodes.at(OWNER, second.id), "utf8")]).toEqual([[second.id], "there later\n"]);
    expect(await nodes.sh(prefixScriptWithLockCheck(first, wrapRemoteShellScript("echo done")))).toMatchObject({
      status: 1,
      lines: [],
      complaint: expect.stringContaining(first.id),
    });
    expect(await nodes.sh(prefixScriptWithLockCheck(second, wrapRemoteShellScript("echo done")))).toMatchObject({
      status: 0,
      lines: ["done"],
    });
    expect((await nodes.sh(buildReleaseLockScript(second))).status).toBe(0);
    expect(existsSync(nodes.at(OWNER))).toBe(false);
    expect(
      await nodes.sh(buildAcquireLockScript({ ...first, owner: nodes.at("gvfx-postgres/old", OWNER) }, "here now")),
    ).toMatchObject({ status: 1, complaint: expect.stringContaining(OWNER) });
  });

  test("cleanup removes the containers and secrets of this restore run and of the run that it took over, but not those of other runs", async () => {
    const [mine, taken, other] = [newId(), newId(), newId()];
    const secrets = [mine, taken, other].map((id) => `/dev/shm/gvfx-restore.${id}.abcdef`);
    try {
      for (const each of secrets) mkdirSync(each);
      for (const [name, id] of [
        ["a", mine],
        ["b", mine],
        ["c", taken],
        ["d", other],
      ])
        nodes.container(name, id);
      expect((await nodes.sh(buildRestoreRunCleanupScript([mine, taken]))).status).toBe(0);
      expect([nodes.containers(), secrets.map((each) => existsSync(each))]).toEqual([["d"], [false, false, true]]);
    } finally {
      for (const each of secrets) rmSync(each, { recursive: true, force: true });
    }
  });

  test("every container and secrets folder that a restore creates is labelled with the id of the restore run", async () => {
    const id = newId();
    expect(
      (await nodes.sh(prefixScriptWithRunId({ id }, wrapRemoteShellScript('echo "$secrets"', { key: "k" })))).lines,
    ).toEqual([expect.stringMatching(new RegExp(`^/dev/shm/gvfx-restore\\.${id}\\.`))]);
    const repository: ResticRepository = {
      image: "restic",
      key: "k",
      place: { kind: "local", volumesRoot: "/srv/gvfx" },
    };
    const scripts = [
      buildListBackupsScript(repository, "/srv/gvfx"),
      buildPrintManifestsScript(repository, "/srv/gvfx", [POINT.id]),
      buildDumpSnapshotScript(repository, POINT),
      buildRestoreSnapshotScript(repository, POINT, "/srv/gvfx/x"),
      buildPostgresProgramScript("postgres", "recover", "/v", {}),
      buildLoadObjectsIntoMinioScript({
        serverImage: "minio",
        clientImage: "mc",
        from: "/f",
        volume: "/v",
        readBack: "/r",
        buckets: [],
        rootUser: "u",
        rootPassword: "p",
      }),
    ];
    const starts = scripts.map((text) => text.split("\n").filter((line) => line.includes("docker run ")));
    expect(starts.map(({ length }) => length)).toEqual([1, 1, 1, 1, 1, 2]);
    expect(starts.flat().filter((line) => !line.includes(DOCKER_RUN_LABEL_OPTION))).toEqual([]);
  });
});
