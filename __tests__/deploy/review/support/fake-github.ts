/** A double of GitHub's comments API on loopback, with status codes, pagination, authors and edit permissions. */
import http from "node:http";
import type { AddressInfo } from "node:net";

export interface FakeUser {
  readonly login: string;
  readonly type: "Bot" | "User";
}

export interface FakeComment {
  id: number;
  body: string;
  user: FakeUser;
  html_url: string;
}

/** Owners of a job's token, an app's and a person's. GitHub returns a user only for the last. */
export const JOB: FakeUser = { login: "github-actions[bot]", type: "Bot" };
export const APP: FakeUser = { login: "gvfx-reviews[bot]", type: "Bot" };
export const ALICE: FakeUser = { login: "alice", type: "User" };
export const BOB: FakeUser = { login: "bob", type: "User" };

const TOKEN = "token-of-the-test";
const REFUSED = [403, { message: "Resource not accessible by integration" }] as const;

export class FakeGitHub {
  readonly comments: FakeComment[] = [];
  /** Requests received, such as "PATCH /repos/o/n/issues/comments/3". */
  readonly requested: string[] = [];
  /** The token's owner. */
  tokenOf = JOB;
  /** Makes the token read-only. */
  readOnly = false;
  /** Makes the token rate-limited. */
  limited = false;
  /** Runs just before a comment is written, to simulate a concurrent job. */
  meanwhile: (() => void) | undefined;
  readonly token = TOKEN;
  private readonly protected = new Set<FakeComment>();
  private lastId = 0;
  private constructor(private readonly server: http.Server) {}

  static async start(): Promise<FakeGitHub> {
    const server = http.createServer();
    const fake = new FakeGitHub(server);
    server.on("request", (request, response) => {
      let body = "";
      request.on("data", (chunk: Buffer) => (body += chunk.toString()));
      request.on("end", () => {
        const [status, answer] =
          request.headers.authorization === `Bearer ${TOKEN}`
            ? fake.answer(request.method!, new URL(request.url!, "http://fake"), body)
            : [401, { message: "Bad credentials" }];
        response
          .writeHead(status, { "content-type": "application/json", ...(fake.limited ? { "retry-after": "60" } : {}) })
          .end(status === 204 ? undefined : JSON.stringify(answer));
      });
    });
    await new Promise<void>((done) => server.listen(0, "127.0.0.1", done));
    return fake;
  }

  get address(): string {
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }
  close = (): Promise<void> => new Promise((done) => this.server.close(() => done()));

  reset(): void {
    this.comments.length = this.requested.length = this.lastId = 0;
    Object.assign(this, { tokenOf: JOB, readOnly: false, limited: false, meanwhile: undefined });
  }

  add(body: string, user: FakeUser): FakeComment {
    const id = ++this.lastId;
    const comment: FakeComment = {
      id,
      body,
      user,
      html_url: `https://github.example.com/example/platform/pull/7#issuecomment-${id}`,
    };
    this.comments.push(comment);
    return comment;
  }

  /** Forbids the token to edit a comment. */
  protect(comment: FakeComment): void {
    this.protected.add(comment);
  }

  private answer(method: string, url: URL, body: string): readonly [number, unknown] {
    this.requested.push(`${method} ${url.pathname}`);
    if (url.pathname === "/user") return this.tokenOf.type === "User" ? [200, this.tokenOf] : REFUSED;
    const root = "/repos/example/platform/issues";
    if (method === "GET" && url.pathname === `${root}/7/comments`) {
      const [page, size] = [Number(url.searchParams.get("page")), Number(url.searchParams.get("per_page"))];
      return [200, this.comments.slice((page - 1) * size, page * size)];
    }
    if (this.limited) return [403, { message: "You have exceeded a secondary rate limit" }];
    if (this.readOnly) return REFUSED;
    const text = (): string => (JSON.parse(body) as { body: string }).body;
    if (method === "POST" && url.pathname === `${root}/7/comments`) {
      this.meanwhile?.();
      return [201, this.add(text(), this.tokenOf)];
    }
    const comment = this.comments.find(({ id }) => url.pathname === `${root}/comments/${id}`);
    if (!comment) return [404, { message: "Not Found" }];
    if (this.protected.has(comment)) return REFUSED;
    if (method === "DELETE") {
      this.comments.splice(this.comments.indexOf(comment), 1);
      return [204, undefined];
    }
    comment.body = text();
    return [200, comment];
  }
}
