/** Reads the log files that Nomad's clients keep for running and ended tasks. */
import { z } from "zod";
import { Unreachable, type HttpResponse } from "../http";
import { NomadApi, parseBody, type NomadEndpoint } from "./api";
import { allocationsSchema } from "./schemas";
import { quoteServerText } from "../../command/plain-text";

/** A task that has started at least once. Times are Unix milliseconds. */
export interface StartedTask {
  readonly allocation: string;
  readonly name: string;
  readonly node: string;
  /** The allocation's client status, such as "running", "complete" or "lost". */
  readonly status: string;
  readonly running: boolean;
  readonly createdAt: number;
  readonly finishedAt?: number;
}

export interface LogFile {
  readonly stream: "stdout" | "stderr";
  /** Nomad API path from which the log file is read. */
  readonly path: string;
  /** Size of the log file. Infinity if the token may not list files. */
  readonly bytes: number;
  /** Time of the last write, in Unix milliseconds. Infinity if the token may not list files. */
  readonly modifiedAt: number;
}

/** Nomad refused the token, has garbage-collected the files, or could not get them from the node. */
export class LogsUnavailable extends Error {
  constructor(
    readonly reason: "denied" | "collected" | "unreachable",
    message: string,
  ) {
    super(message);
    this.name = "LogsUnavailable";
  }
}

const STREAMS = ["stdout", "stderr"] as const;
const filesSchema = z.array(z.object({ Name: z.string(), Size: z.number(), ModTime: z.string() }));

export class NomadTaskLogs {
  private readonly api: NomadApi;

  constructor(private readonly endpoint: NomadEndpoint) {
    this.api = new NomadApi(endpoint);
  }

  /** Lists the tasks of all allocations of a job and of its periodic runs, oldest first. */
  async tasks(job: string): Promise<StartedTask[]> {
    const list = await this.api.read("/v1/allocations?stale&task_states=true", "Nomad's allocations");
    return allocationsSchema
      .parse(list ?? [])
      .filter(({ JobID }) => JobID === job || JobID.startsWith(`${job}/`))
      .sort((a, b) => a.CreateTime - b.CreateTime)
      .flatMap(({ ID, NodeName, ClientStatus, CreateTime, TaskStates }) =>
        Object.entries(TaskStates ?? {})
          .filter(([, { StartedAt }]) => parseTime(StartedAt) !== undefined)
          .map(([name, { State, FinishedAt }]) => ({
            allocation: ID,
            name,
            node: NodeName,
            status: ClientStatus,
            // Check the allocation's status too: on a lost node, a task keeps its last reported state, "running".
            running: State === "running" && ["pending", "running"].includes(ClientStatus),
            createdAt: CreateTime / 1e6,
            finishedAt: State === "dead" ? parseTime(FinishedAt) : undefined,
          })),
      );
  }

  /**
   * Lists a task's rotated log files, oldest first. If the token has the `read-logs` capability but not `read-fs`,
   * returns one entry each for stdout and stderr.
   * @throws LogsUnavailable
   */
  async files({ allocation, name }: StartedTask): Promise<LogFile[]> {
    const response = await this.api.send(`/v1/client/fs/ls/${allocation}?path=alloc/logs`);
    if (response.status === 403)
      return STREAMS.map((stream) => ({
        stream,
        path: `/v1/client/fs/logs/${allocation}?task=${encodeURIComponent(name)}&type=${stream}&plain=true&origin=start`,
        bytes: Infinity,
        modifiedAt: Infinity,
      }));
    const files = filesSchema.parse(parseBody(requireAvailable(response), "Nomad's log files"));
    return STREAMS.flatMap((stream) =>
      files
        .filter(({ Name }) => Name.replace(/\.\d+$/, "") === `${name}.${stream}`)
        .sort((a, b) => a.Name.localeCompare(b.Name, "en", { numeric: true }))
        .map(({ Name, Size, ModTime }) => ({
          stream,
          path: `/v1/client/fs/cat/${allocation}?path=${encodeURIComponent(`alloc/logs/${Name}`)}`,
          bytes: Size,
          modifiedAt: Date.parse(ModTime),
        })),
    );
  }

  /** Streams a file's content. @throws LogsUnavailable, or Unreachable */
  async read({ path }: LogFile, onData: (chunk: Buffer) => void): Promise<void> {
    let received = false;
    const receive = (chunk: Buffer): void => {
      received = true;
      onData(chunk);
    };
    // Try the next Nomad server only if no data has arrived yet, because it would resend the file from the start.
    for (const [index, address] of this.endpoint.addresses.entries()) {
      try {
        const api = new NomadApi({ ...this.endpoint, addresses: [address], leaderTimeout: undefined });
        return void requireAvailable(await api.send(path, { onData: receive }));
      } catch (error) {
        if (received || !(error instanceof Unreachable) || index === this.endpoint.addresses.length - 1) throw error;
      }
    }
  }
}

/** Parses a time of Nomad's API, where null and Go's zero time mean "never". */
function parseTime(text: string | null | undefined): number | undefined {
  const time = Date.parse(text ?? "");
  return time > 0 ? time : undefined;
}

/** Throws unless a log request succeeded. Takes the cause from the body, since 404 can also mean a node is down. */
function requireAvailable(response: HttpResponse): HttpResponse {
  const { status, text } = response;
  if (status === 200) return response;
  const collected = /no such file or directory|unknown allocation|state for allocation \S+ not found/i.test(text);
  throw new LogsUnavailable(
    status === 403 ? "denied" : collected ? "collected" : "unreachable",
    quoteServerText(text.trim()),
  );
}
