/** Finds one comment of a pull request by its marker and overwrites it, through GitHub's REST API. */
import { z } from "zod";
import { json, request, UnexpectedResponse, type HttpResponse } from "./http";
import { isRecord, parseJson } from "../command/json";

export interface PullRequest {
  /** "https://api.github.com", or an Enterprise server's. */
  readonly api: string;
  /** "owner/name". */
  readonly repository: string;
  readonly number: number;
  /** May write comments of pull requests, and needs nothing else: a job's, an app's, or a person's. */
  readonly token: string;
}

const commentSchema = z.object({ id: z.number(), html_url: z.string() });
type Comment = z.output<typeof commentSchema>;
const commentsSchema = z.array(
  commentSchema.extend({
    body: z.string().nullish(),
    user: z.object({ type: z.string(), login: z.string().optional() }).nullish(),
  }),
);
const userSchema = z.object({ login: z.string() });
/** The most that GitHub gives at once. */
const PAGE = 100;

/**
 * Writes the comment, over the one that is there.
 * @param text begins with the marker
 * @param create whether to write one where none is
 * @returns its address; undefined when there is none, and none was to be made
 * @throws Error when GitHub refuses
 */
export async function writeComment(
  pull: PullRequest,
  marker: string,
  text: string,
  create: boolean,
): Promise<string | undefined> {
  const there = await overwriteComment(pull, await findMarkedComments(pull, marker), text);
  if (there || !create) return there?.html_url;
  const made = commentSchema.parse(
    read(await send(pull, "POST", `/issues/${pull.number}/comments`, { body: text }), "writing a comment"),
  );
  // Another job may have made one at the same moment. The older one stays, with what was written last.
  const older = await overwriteComment(
    pull,
    (await findMarkedComments(pull, marker)).filter(({ id }) => id < made.id),
    text,
  );
  if (older) await send(pull, "DELETE", `/issues/comments/${made.id}`);
  return (older ?? made).html_url;
}

/** Comments that begin with the marker and may be overwritten, oldest first. People may quote the marker, so only comments of the token's owner count; apps quote nothing. */
async function findMarkedComments(pull: PullRequest, marker: string): Promise<Comment[]> {
  const found: z.output<typeof commentsSchema> = [];
  for (let page = 1, more = true; more; page++) {
    const comments = commentsSchema.parse(
      read(
        await send(pull, "GET", `/issues/${pull.number}/comments?per_page=${PAGE}&page=${page}`),
        `the comments of pull request ${pull.number}`,
      ),
    );
    found.push(...comments.filter(({ body }) => body?.startsWith(marker)));
    more = comments.length === PAGE;
  }
  const people = found.some(({ user }) => user?.type === "User") ? await readTokenOwner(pull) : undefined;
  return found.filter(({ user }) => user && (user.type !== "User" || (people !== undefined && user.login === people)));
}

/** Login of the token's owner; undefined for tokens of jobs and apps, for which GitHub names no user. */
async function readTokenOwner(pull: PullRequest): Promise<string | undefined> {
  const response = await send(pull, "GET", "/user");
  return response.status === 200 ? userSchema.parse(json(response, "GitHub: the token's user")).login : undefined;
}

/** Overwrites the first comment that the token may change: it may not change those of another app. */
async function overwriteComment(
  pull: PullRequest,
  comments: readonly Comment[],
  text: string,
): Promise<Comment | undefined> {
  for (const { id } of comments) {
    const response = await send(pull, "PATCH", `/issues/comments/${id}`, { body: text });
    if (!isPermissionDenied(response)) return commentSchema.parse(read(response, "changing the comment"));
  }
  return undefined;
}

/** Whether the token lacks permission; rate limiting uses the same status. */
function isPermissionDenied({ status, headers }: HttpResponse): boolean {
  return (
    (status === 403 && headers["retry-after"] === undefined && headers["x-ratelimit-remaining"] !== "0") ||
    status === 404
  );
}

function read(response: HttpResponse, what: string): unknown {
  if (response.status === 200 || response.status === 201) return json(response, what);
  const said = parseJson(response.text);
  const message = isRecord(said) && typeof said.message === "string" ? ` (${said.message})` : "";
  if (isPermissionDenied(response))
    throw new Error(
      `GitHub answered ${response.status}${message} to ${what}: permission denied; the job needs "permissions: ` +
        `pull-requests: write", and a fork's pull request is given no such token`,
    );
  throw new UnexpectedResponse(response.status, `GitHub: ${what}${message}`);
}

/** @param path below the pull request's repository; "/user" is above it */
function send(
  { api, repository, token }: PullRequest,
  method: "GET" | "POST" | "PATCH" | "DELETE",
  path: string,
  body?: unknown,
): Promise<HttpResponse> {
  return request(`${api.replace(/\/$/, "")}${path === "/user" ? "" : `/repos/${repository}`}${path}`, {
    method,
    headers: {
      authorization: `Bearer ${token}`,
      accept: "application/vnd.github+json",
      "x-github-api-version": "2022-11-28",
      "user-agent": "gvfx",
    },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
}
