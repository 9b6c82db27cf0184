/** An in-memory Convex backend that supports the requests of the data commands, with fault injection. */
import { createHash, randomUUID } from "node:crypto";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { convexToJson, jsonToConvex, type Value } from "convex/values";
import { computeAdminKey } from "../../../../scripts/systems/convex/admin-key";
import type { ConvexAdminAccess } from "../../../../scripts/systems/convex/access";
import { ConvexTransferClient } from "../../../../migration/systems/convex-transfer";
import type { ConvexDocument } from "../../../../scripts/systems/convex/instance";
import { Duration } from "../../../../contracts/units";

export const INSTANCE = "fake";
export const SECRET = createHash("sha256").update("of the fake").digest();
export const KEY = computeAdminKey(INSTANCE, SECRET);

/** Convex's response to every failure of its own, which hides the cause. */
const INTERNAL_ERROR: [number, unknown] = [500, { code: "InternalServerError", message: "Try again later." }];

export interface FakeImport {
  readonly _id: string;
  readonly content: Buffer;
  state: ConvexDocument;
}

export class ConvexFake {
  readonly tables = new Map<string, ConvexDocument[]>();
  readonly files = new Map<
    string,
    { readonly internalId: string; readonly row: ConvexDocument; content: Buffer | undefined }
  >();
  readonly imports: FakeImport[] = [];
  /** Requests received, as `METHOD path`. A function call also includes the function's path. */
  readonly requested: string[] = [];
  /** Number of upcoming requests that get a 503. */
  downFor = 0;
  /** Selects requests that get a 500, as when the backend's Postgres or object store is down. */
  failsOn: (line: string) => boolean = () => false;
  /** Number of upcoming count requests that report that the tables are not counted yet. */
  uncountedFor = 0;
  /** Number of upcoming import status queries that exceed the time limit of a function. */
  timesOutFor = 0;
  /** Page size in bytes above which the response is larger than a client accepts. */
  pageLimit = Infinity;
  deployed = true;
  performed = 0;
  /** Selects requests whose connection is closed after the work is done, without a response. */
  cutAfter: (line: string) => boolean = () => false;
  /** Selects requests whose connection is closed before any work is done. */
  cutBefore: (line: string) => boolean = () => false;
  /** Returns the state of a confirmed import at the next poll. If undefined, the import stays in progress. */
  outcome: ((content: Buffer) => ConvexDocument) | undefined = (content) => ({
    state: "completed",
    num_rows_written: BigInt(content.length),
  });
  private readonly uploads = new Map<string, Map<number, Buffer>>();
  private server: Server | undefined;

  async start(): Promise<this> {
    this.server = createServer((request, response) => void this.answer(request, response));
    await new Promise<void>((done) => this.server!.listen(0, "127.0.0.1", done));
    return this;
  }

  async close(): Promise<void> {
    this.server?.closeAllConnections();
    await new Promise((done) => this.server?.close(done));
  }

  get url(): string {
    return `http://127.0.0.1:${(this.server!.address() as AddressInfo).port}`;
  }

  access(key = KEY): ConvexAdminAccess {
    return { side: "nomad", address: this.url, adminKey: async () => key, instanceName: async () => INSTANCE };
  }

  instance(options: { readonly signal?: AbortSignal; readonly key?: string } = {}): ConvexTransferClient {
    return new ConvexTransferClient(this.access(options.key), {
      signal: options.signal,
      retryEvery: Duration.ms(5),
      retryTimeout: Duration.ms(200),
      summariesTimeout: Duration.ms(500),
    });
  }

  /** Number of uploads started, whether or not they finished. */
  get uploadsBegun(): number {
    return this.uploads.size;
  }

  /** Discards the uploads, as a cleanup in the object store would. */
  forgetUploads(): void {
    this.uploads.clear();
  }

  store(id: string, content: Buffer, contentType: string | undefined = "text/plain"): ConvexDocument {
    const row = {
      _id: id,
      _creationTime: 1.5,
      sha256: createHash("sha256").update(content).digest("base64"),
      size: BigInt(content.length),
      ...(contentType === undefined ? {} : { contentType }),
    };
    this.files.set(id, { internalId: randomUUID(), row: { ...row }, content });
    return row;
  }

  private async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const url = new URL(request.url!, "http://fake");
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk as Buffer);
    const body = Buffer.concat(chunks);
    const call = /^\/api\/(query|mutation|action)$/.test(url.pathname)
      ? (JSON.parse(body.toString()) as { path: string; args: [Parameters<typeof jsonToConvex>[0]] })
      : undefined;
    const line = call ? call.path : `${request.method} ${url.pathname}`;
    this.requested.push(line);
    if (this.cutBefore(line)) return void request.socket.destroy();
    if (this.downFor-- > 0) return this.send(response, 503, { code: "ServiceUnavailable", message: "try again" });
    if (this.failsOn(line)) return this.send(response, ...INTERNAL_ERROR);
    const admin = call
      ? call.path.startsWith("_system/")
      : url.pathname.startsWith("/api/import") || url.pathname === "/api/perform_import";
    if (admin && request.headers.authorization !== `Convex ${KEY}`)
      return this.send(response, 401, { code: "BadAdminKey", message: `not a key: ${request.headers.authorization}` });
    const [status, answer] = call
      ? this.call(call.path, jsonToConvex(call.args[0]) as ConvexDocument)
      : this.http(url, body);
    if (this.cutAfter(line)) return void request.socket.destroy();
    this.send(response, status, answer);
  }

  private send(response: ServerResponse, status: number, answer: unknown): void {
    response.writeHead(status);
    response.end(Buffer.isBuffer(answer) ? answer : JSON.stringify(answer));
  }

  private call(path: string, args: ConvexDocument): [number, unknown] {
    const ok = (value: unknown): [number, unknown] => [
      200,
      { status: "success", value: convexToJson(value as Value), logLines: [] },
    ];
    const failed = (reason: string): [number, unknown] => [
      200,
      { status: "error", errorMessage: `[Request ID: 5f2c] Server Error\n${reason}`, logLines: [] },
    ];
    if (!path.startsWith("_system/") && !this.deployed) return failed(`Could not find public function for '${path}'.`);
    switch (path) {
      case "_system/cli/tables:default":
        return ok({ page: [...this.tables.keys()].map((name) => ({ name })), isDone: true, continueCursor: "end" });
      case "_system/cli/tableSize:default":
        if (this.uncountedFor-- > 0)
          return [503, { code: "TableSummariesUnavailable", message: "Table count unavailable while bootstrapping" }];
        return ok(this.tables.get(args.tableName as string)?.length ?? 0);
      case "_system/cli/tableData:default":
        return this.page(args, ok);
      case "_system/frontend/getSchemas:default":
        return ok({});
      case "_system/cli/queryImport:list":
        return ok(this.imports.map(({ _id, state }) => ({ _id, state })));
      case "_system/cli/queryImport:default":
        if (this.timesOutFor-- > 0) return failed("Function execution timed out (maximum duration: 1s)\n");
        return ok(this.check(args.importId as string));
      case "_system/cli/exports:getLatest":
        return ok(null);
      case "ingestion_runs:complete": {
        const run = this.tables.get("ingestion_runs")?.find(({ id }) => id === args.id);
        if (!run) return ok(null);
        Object.assign(run, args, {
          finished_at: "now",
          updated_at: "now",
          coverage_pct: args.coverage_pct ?? null,
          missing_fields_count: args.missing_fields_count ?? null,
          parse_confidence: args.parse_confidence ?? null,
        });
        return ok({});
      }
      case "storage:getFileUrl": {
        const file = this.files.get(args.storageId as string);
        return ok(file ? `http://elsewhere:3210/api/storage/${file.internalId}` : null);
      }
      default:
        return failed(`Could not find function ${path}`);
    }
  }

  private page(
    { table, order, paginationOpts }: ConvexDocument,
    ok: (value: unknown) => [number, unknown],
  ): [number, unknown] {
    const { cursor, numItems } = paginationOpts as unknown as { cursor: string | null; numItems: number };
    const rows =
      table === "_storage"
        ? [...this.files.values()].map(({ row }) => row)
        : [...(this.tables.get(table as string) ?? [])];
    if (order === "desc") rows.reverse();
    const from = Number(cursor ?? 0);
    const page = rows.slice(from, from + numItems);
    const answer = ok({ page, isDone: from + numItems >= rows.length, continueCursor: String(from + numItems) });
    return JSON.stringify(answer).length > this.pageLimit ? [200, Buffer.alloc(17 * 2 ** 20, " ")] : answer;
  }

  private check(id: string): ConvexDocument | null {
    const found = this.imports.find(({ _id }) => _id === id);
    if (!found) return null;
    if (found.state.state === "uploaded")
      found.state = { state: "waiting_for_confirmation", message_to_confirm: "Import change summary" };
    else if (found.state.state === "in_progress" && this.outcome) found.state = this.outcome(found.content);
    return { _id: id, state: found.state };
  }

  private http(url: URL, body: Buffer): [number, unknown] {
    const internalId = /^\/api\/storage\/(.+)$/.exec(url.pathname)?.[1];
    if (internalId) {
      const file = [...this.files.values()].find((candidate) => candidate.internalId === internalId);
      if (!file) return [404, { code: "FileNotFound", message: "no file" }];
      return file.content ? [200, file.content] : INTERNAL_ERROR;
    }
    switch (url.pathname) {
      case "/version":
        return [200, Buffer.from("fake")];
      case "/api/import/start_upload": {
        const uploadToken = `upload ${this.uploads.size + 1}`;
        this.uploads.set(uploadToken, new Map());
        return [200, { uploadToken }];
      }
      case "/api/import/upload_part": {
        const upload = this.uploads.get(url.searchParams.get("uploadToken")!);
        if (!upload) return INTERNAL_ERROR;
        const number = Number(url.searchParams.get("partNumber"));
        upload.set(number, body);
        return [200, `part ${number}`];
      }
      case "/api/import/finish_upload": {
        const { uploadToken, partTokens } = JSON.parse(body.toString()) as {
          uploadToken: string;
          partTokens: string[];
        };
        const upload = this.uploads.get(uploadToken);
        if (!upload) return INTERNAL_ERROR;
        const content = Buffer.concat(partTokens.map((token) => upload.get(Number(token.slice("part ".length)))!));
        this.uploads.delete(uploadToken);
        const _id = `import${this.imports.length + 1}`;
        this.imports.push({ _id, content, state: { state: "uploaded" } });
        return [200, { importId: _id }];
      }
      case "/api/perform_import": {
        const { importId } = JSON.parse(body.toString()) as { importId: string };
        const found = this.imports.find(({ _id }) => _id === importId)!;
        if (found.state.state !== "waiting_for_confirmation") return [200, Buffer.alloc(0)];
        found.state = { state: "in_progress", progress_message: "Importing" };
        this.performed++;
        return [200, Buffer.alloc(0)];
      }
      default:
        return [404, { code: "NotFound", message: url.pathname }];
    }
  }
}
