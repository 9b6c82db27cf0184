/**
 * Tests the bundled `mirror` task against a real MinIO with the backup's access policy. Nomad is unreachable
 * throughout.
 */
import { spawn, type ChildProcess } from "node:child_process";
import { createHash, randomBytes, randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { MARKER_BUCKET } from "../../../constructs/jobs/objectstore";
import { bundleFile } from "../../../constructs/jobs/runtime-bundle.cjs";
import { CURRENT_STREAM_FILE, mirroredObjectSchema, STREAM_FILES } from "../../../contracts/backup-stream";
import { CONVEX_BUCKETS } from "../../../contracts/services";
import { MIN_EVENT_QUEUE_CAPACITY } from "../../../runtime/backup/mirror-events";
import type { MirrorSettings } from "../../../runtime/backup/mirror-settings";
import { waitFor } from "../../jobs/support/nomad-agent";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { BUN } from "../convex/support/double-process";
import { isInstalled, MINIO_KEYS, MinioServer } from "./support/minio-server";

const { S3_STORAGE_FILES_BUCKET: FILES, S3_STORAGE_MODULES_BUCKET: MODULES } = CONVEX_BUCKETS;
const sha256 = (content: string | Buffer) => createHash("sha256").update(content).digest("hex");

/** A TCP proxy between the mirror and MinIO. It records requests, and can stall connections without resetting them. */
class TcpProxy {
  requests: string[] = [];
  connections = 0;
  /** After a request matches this pattern, the proxy stops forwarding responses on that connection. */
  hangAfter: RegExp | undefined;
  private readonly sockets: Socket[] = [];
  private server: Server | undefined;

  async open(target: string): Promise<string> {
    this.server = createServer((near) => {
      const far = connect(Number(new URL(target).port), "127.0.0.1");
      this.connections += 1;
      this.sockets.push(near, far);
      near.on("data", (chunk) => {
        const [request] = /^(GET|PUT) \S+/.exec(chunk.toString("latin1")) ?? [];
        if (request) this.requests.push(request);
        if (request && this.hangAfter?.test(request)) far.unpipe(near);
      });
      near.pipe(far).pipe(near);
      for (const socket of [near, far]) socket.on("error", () => [near.destroy(), far.destroy()]);
    }).listen(0, "127.0.0.1");
    await once(this.server, "listening");
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  stallConnections(): void {
    for (const socket of this.sockets) socket.unpipe();
  }

  close(): void {
    for (const socket of this.sockets) socket.destroy();
    this.server?.close();
  }
}

class MirrorFixture {
  readonly minio = new MinioServer(MIN_EVENT_QUEUE_CAPACITY);
  readonly link = new TcpProxy();
  readonly root = mkdtempSync(join(tmpdir(), "gvfx-mirror-"));
  /** SHA-256 of each object that the current stream must contain, by `bucket/key`. */
  written: Record<string, string> = {};
  output = "";
  folder = "";
  program: ChildProcess | undefined;
  private objectstore = "";

  constructor(private readonly runtime: string) {}

  async create(): Promise<void> {
    await this.minio.create();
    this.objectstore = await this.link.open(this.minio.url);
    this.beginStream("a");
    this.start();
  }

  beginStream(id: string): void {
    this.folder = join(this.root, id);
    mkdirSync(this.folder);
    writeFileSync(join(this.folder, STREAM_FILES.identity), "{}");
    writeFileSync(join(this.root, CURRENT_STREAM_FILE), `${id}\n`);
  }

  start(reserveBytes = 0): void {
    const closed = "http://127.0.0.1:1";
    const settings: MirrorSettings = {
      environment: "test",
      namespace: "gvfx",
      buckets: Object.values(CONVEX_BUCKETS),
      objectstore: this.objectstore,
      markerBucket: MARKER_BUCKET,
      streamsFolder: this.root,
      reserveBytes,
      maxLagMs: 120_000,
      statusVariable: "gvfx/backup/stream",
      backupJob: "gvfx-backup",
      dataJobs: [],
    };
    const file = join(this.root, "settings.json");
    writeFileSync(file, JSON.stringify(settings));
    const { BACKUP_STORE_KEY_ID, BACKUP_STORE_SECRET } = MINIO_KEYS;
    this.program = spawn(this.runtime, [bundleFile(join(__dirname, "../../.."), "backup"), "mirror", file], {
      env: { PATH: process.env.PATH, NOMAD_ADDR: closed, NOMAD_TOKEN: "x", BACKUP_STORE_KEY_ID, BACKUP_STORE_SECRET },
    });
    for (const stream of [this.program.stdout!, this.program.stderr!])
      stream.setEncoding("utf8").on("data", (text: string) => (this.output += text));
  }

  async stop(): Promise<void> {
    if (this.program?.kill("SIGKILL")) await once(this.program, "exit");
  }

  async remove(): Promise<void> {
    await this.stop();
    this.link.close();
    await this.minio.remove();
    rmSync(this.root, { recursive: true, force: true });
  }

  async put(key: string, body: string | Buffer = randomUUID(), headers: Record<string, string> = {}): Promise<void> {
    await this.minio.write("PUT", `${FILES}/${encodeURIComponent(key).replaceAll("%2F", "/")}`, { body, headers });
    this.written[`${FILES}/${key}`] = sha256(body);
  }

  until(): number {
    const file = join(this.folder, STREAM_FILES.objectsUntil);
    return existsSync(file) ? Date.parse(readFileSync(file, "utf8").trim()) : 0;
  }

  /**
   * Waits until `objects-until` passes the current time, then expects every written object in the folder exactly once.
   */
  async expectComplete(): Promise<void> {
    const now = Date.now();
    await waitFor("objects-until", () => this.until() > now).catch(() => expect(this.output).toBe("advancing"));
    const objects = join(this.folder, STREAM_FILES.objects);
    const held = readdirSync(objects)
      .filter((name) => name.endsWith(".json"))
      .map((name) => {
        const object = mirroredObjectSchema.parse(JSON.parse(readFileSync(join(objects, name), "utf8")));
        expect(sha256(readFileSync(join(objects, name.replace(".json", ""))))).toBe(object.sha256);
        return [`${object.bucket}/${object.key}`, object.sha256];
      });
    expect(held.sort()).toEqual(Object.entries(this.written).sort());
  }
}

const findMissingProgram = (runtime: string) => ["minio", "mc", runtime].find((program) => !isInstalled(program));

for (const [name, runtime] of [
  ["Node", process.execPath],
  ["Bun", BUN],
])
  describeUnless(
    findMissingProgram(runtime) && `${findMissingProgram(runtime)} not found`,
    `the MinIO object mirror, run with ${name}`,
    () => {
      let stage: MirrorFixture;
      beforeAll(async () => {
        stage = new MirrorFixture(runtime);
        await stage.create();
        await stage.expectComplete();
      });
      afterAll(() => stage.remove());

      test("mirrors uploaded, copied and multipart objects from events without listing buckets, and reuses its connections to MinIO", async () => {
        const { minio, link } = stage;
        link.requests = [];
        await stage.put("a b+c%20/ü&?.bin", randomBytes(3 * 2 ** 20));
        await stage.put("empty", "");
        await stage.put("encoded", "not really gzip", { "content-encoding": "gzip" });
        await stage.put("source");
        await minio.write("PUT", `${MODULES}/copy`, { headers: { "x-amz-copy-source": `/${FILES}/source` } });
        stage.written[`${MODULES}/copy`] = stage.written[`${FILES}/source`];
        await minio.write("DELETE", `${FILES}/source`);
        const [, id] = /<UploadId>(.*?)</.exec((await minio.write("POST", `${FILES}/parts?uploads`)).text)!;
        const { headers } = await minio.write("PUT", `${FILES}/parts?partNumber=1&uploadId=${id}`, { body: "part" });
        await minio.write("POST", `${FILES}/parts?uploadId=${id}`, {
          body: `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${headers.get("etag")}</ETag></Part></CompleteMultipartUpload>`,
        });
        stage.written[`${FILES}/parts`] = sha256("part");
        await stage.expectComplete();
        expect(link.requests.filter((request) => request.includes("versions="))).toEqual([]);
        expect(link.requests.filter((request) => request.includes("versionId="))).toHaveLength(6);

        link.requests = [];
        link.connections = 0;
        await stage.expectComplete();
        expect([new Set(link.requests), link.connections]).toEqual([new Set([`PUT /${MARKER_BUCKET}/marker`]), 0]);
      });

      // The failure tests take seconds each, so they run on one runtime only: Bun, as in production, if it is
      // installed.
      if (runtime !== (isInstalled(BUN) ? BUN : process.execPath)) return;

      test("cannot write or delete objects in Convex's files bucket with its access key", async () => {
        const { backup, url } = stage.minio;
        for (const method of ["PUT", "DELETE"])
          expect((await backup.fetch(`${url}/${FILES}/empty`, { method })).status).toBe(403);
      });

      test("after a restart of MinIO, downloads only what it missed, deleted objects included", async () => {
        stage.program!.kill("SIGSTOP");
        await stage.minio.kill();
        await stage.minio.start();
        await waitFor("Convex's key", () => stage.put("missed").then(() => true));
        await stage.minio.write("DELETE", `${FILES}/missed`);
        stage.link.requests = [];
        stage.program!.kill("SIGCONT");
        await stage.expectComplete();
        expect(stage.link.requests.filter((request) => request.includes("versionId="))).toEqual([
          expect.stringContaining("/missed?"),
        ]);
      });

      test("catches up by listing the buckets after a burst of uploads overflows MinIO's event queue", async () => {
        stage.program!.kill("SIGSTOP");
        for (let n = 0; n < MIN_EVENT_QUEUE_CAPACITY; n += 1) await stage.put(`burst/${n}`);
        stage.link.requests = [];
        stage.program!.kill("SIGCONT");
        await stage.expectComplete();
        expect(stage.link.requests).toContainEqual(expect.stringContaining("versions="));
      });

      test("abandons a hung download when a new backup stream replaces the old one, and mirrors that object into the new stream", async () => {
        stage.link.hangAfter = /\/hung\?/;
        await stage.put("hung");
        const written = Date.now();
        await waitFor("the download", () => stage.link.requests.some((request) => request.includes("/hung?")));
        expect(stage.until()).toBeLessThanOrEqual(written);
        stage.link.hangAfter = undefined;
        const old = stage.folder;
        stage.beginStream("b");
        rmSync(old, { recursive: true });
        await waitFor("the new stream", () => stage.until() > 0);
        const mirrored = readdirSync(join(stage.folder, STREAM_FILES.objects)).filter((file) => file.endsWith(".json"));
        // The new stream omits objects older than the listing margin, because its base backup holds them.
        const keys = mirrored.map((file) => JSON.parse(readFileSync(join(stage.folder, "objects", file), "utf8")));
        const kept = new Set(keys.map(({ bucket, key }) => `${bucket}/${key}`));
        expect([kept.has(`${FILES}/hung`), existsSync(old)]).toEqual([true, false]);
        stage.written = Object.fromEntries(Object.entries(stage.written).filter(([path]) => kept.has(path)));
      });

      test("does not advance its mirrored-until time while storing an object would use the reserved disk space", async () => {
        await stage.stop();
        const until = stage.until();
        await stage.put("no-room");
        stage.start(Number.MAX_SAFE_INTEGER);
        await waitFor("the refusal", () => stage.output.includes("not enough disk space"));
        await sleep(200);
        expect(stage.until()).toBe(until);
        await stage.stop();
        stage.start();
        await stage.expectComplete();
      });

      test("reconnects when its connections go silent", async () => {
        stage.link.stallConnections();
        await stage.put("unannounced");
        await stage.expectComplete();
      });
    },
  );
