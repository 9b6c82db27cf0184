/** Finds one comment of a pull request by its marker and overwrites it, through GitHub's REST API. */
import { z } from "zod";
import { parseJsonBody, request, UnexpectedResponse, type HttpResponse } from "./http";
import { isRecord, parseJson } from "../command/json";
import { quoteServerText } from "../command/plain-text";

interface PullRequest {
  /** Base URL of the API: "https://api.github.com", or that of a GitHub Enterprise server. */
  readonly api: string;
  /** The repository, as "owner/name". */
  readonly repository: string;
  readonly number: number;
  /** A workflow, app or personal token. It only needs permission to write pull request comments. */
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
/** GitHub's maximum page size. */
const PAGE_SIZE = 100;

/**
 * Updates the pull request comment that starts with `marker`, or creates it.
 * @param text must begin with the marker
 * @param create whether to create the comment if it does not exist
 * @returns the comment's URL; undefined if none exists and `create` is false
 * @throws Error when GitHub rejects a request
 */
export async function upsertPullRequestComment(
  pull: PullRequest,
  marker: string,
  text: string,
  create: boolean,
): Promise<string | undefined> {
  const existing = await overwriteComment(pull, await findMarkedComments(pull, marker), text);
  if (existing || !create) return existing?.html_url;
  const created = commentSchema.parse(
    parseGitHubResponse(
      await send(pull, "POST", `/issues/${pull.number}/comments`, { body: text }),
      "writing a comment",
    ),
  );
  // A concurrent job may also have created a comment. Keep the older comment, with the latest text.
  const older = await overwriteComment(
    pull,
    (await findMarkedComments(pull, marker)).filter(({ id }) => id < created.id),
    text,
  );
  if (older) await send(pull, "DELETE", `/issues/comments/${created.id}`);
  return (older ?? created).html_url;
}

/**
 * Returns the comments that start with the marker and may be overwritten, oldest first. Users may quote the marker, so
 * only comments by apps or by the token's owner count.
 */
async function findMarkedComments(pull: PullRequest, marker: string): Promise<Comment[]> {
  const found: z.output<typeof commentsSchema> = [];
  for (let page = 1, more = true; more; page++) {
    const comments = commentsSchema.parse(
      parseGitHubResponse(
        await send(pull, "GET", `/issues/${pull.number}/comments?per_page=${PAGE_SIZE}&page=${page}`),
        `the comments of pull request ${pull.number}`,
      ),
    );
    found.push(...comments.filter(({ body }) => body?.startsWith(marker)));
    more = comments.length === PAGE_SIZE;
  }
  const tokenOwner = found.some(({ user }) => user?.type === "User") ? await readTokenOwner(pull) : undefined;
  return found.filter(
    ({ user }) => user && (user.type !== "User" || (tokenOwner !== undefined && user.login === tokenOwner)),
  );
}

/** Returns the username of the token's owner; undefined for GitHub Actions and GitHub App tokens, which have none. */
async function readTokenOwner(pull: PullRequest): Promise<string | undefined> {
  const response = await send(pull, "GET", "/user");
  return response.status === 200
    ? userSchema.parse(parseJsonBody(response, "GitHub: the token's user")).login
    : undefined;
}

/** Overwrites the first comment that the token may edit, skipping those of other apps. */
async function overwriteComment(
  pull: PullRequest,
  comments: readonly Comment[],
  text: string,
): Promise<Comment | undefined> {
  for (const { id } of comments) {
    const response = await send(pull, "PATCH", `/issues/comments/${id}`, { body: text });
    if (!isPermissionDenied(response))
      return commentSchema.parse(parseGitHubResponse(response, "changing the comment"));
  }
  return undefined;
}

/**
 * Whether a response means that the token lacks permission, as opposed to rate limiting, which uses the same status.
 */
function isPermissionDenied({ status, headers }: HttpResponse): boolean {
  return (
    (status === 403 && headers["retry-after"] === undefined && headers["x-ratelimit-remaining"] !== "0") ||
    status === 404
  );
}

function parseGitHubResponse(response: HttpResponse, what: string): unknown {
  if (response.status === 200 || response.status === 201) return parseJsonBody(response, what);
  const errorBody = parseJson(response.text);
  const message =
    isRecord(errorBody) && typeof errorBody.message === "string" ? ` (${quoteServerText(errorBody.message)})` : "";
  if (isPermissionDenied(response))
    throw new Error(
      `GitHub answered ${response.status}${message} to ${what}: permission denied; the job needs "permissions: ` +
        `pull-requests: write", and a fork's pull request is given no such token`,
    );
  throw new UnexpectedResponse(response.status, `GitHub: ${what}${message}`);
}

/** Sends a request to GitHub's API. @param path relative to the pull request's repository, except for "/user" */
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
