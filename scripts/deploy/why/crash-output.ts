/** Reads the last output of a crashed task, without secrets. A deploy's output may end up in a CI log. */
import { stripVTControlCharacters } from "node:util";
import { buildSecretCatalog } from "../../../contracts/secrets";
import { readSecretPaths, secretValuesByField } from "../../keys/secrets/state";
import type { Connection } from "../../systems/connection";
import { NomadClient } from "../../systems/nomad/client";
import type { FailingTask } from "../../systems/nomad/failing-tasks";
import { REDACTED_SECRET_PLACEHOLDER, redactRecognizedSecrets } from "../diff/secrets";

const TAIL_BYTES = 8_192;
const MAX_LINES = { stdout: 3, stderr: 8 } as const;
const MAX_LINE_LENGTH = 400;
/** Minimum length of a secret to redact. Shorter values would match parts of ordinary words. */
const MIN_SECRET_LENGTH = 4;
/** Matches Consul tokens (UUIDs) and workload identities (JWTs), which can be redacted only by their format. */
const ISSUED_TOKEN = /\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b|\beyJ[\w-]+\.[\w-]+\.[\w-]+/g;

/** Returns a crashed task's last log lines, redacted. @throws Error if the log or the job's secrets cannot be read */
export async function readCrashOutput(
  connection: Connection,
  job: string,
  { allocation, task }: FailingTask,
): Promise<string[]> {
  const secrets = await readSecretValues(connection, job);
  const nomad = new NomadClient(connection.nomad("operator"));
  const read = async (stream: keyof typeof MAX_LINES): Promise<string[]> => {
    const tail = await nomad.taskLog(allocation, task, stream, TAIL_BYTES);
    if (tail === undefined) throw new Error("Nomad did not return the log, which needs the operator's token");
    // Drop a truncated first line, because a partial secret in it would not be redacted.
    const whole = Buffer.byteLength(tail) < TAIL_BYTES ? tail : tail.replace(/^[^\n]*/, "");
    const lines = redactOutput(whole, secrets).split(/[\r\n]+/);
    // Drop stack frames, which would crowd out the error message, and duplicate lines from repeated restarts.
    const relevant = lines.filter((line, at) => !/^\s*$|^\s+at /.test(line) && lines.lastIndexOf(line) === at);
    return relevant.slice(-MAX_LINES[stream]).map((line) => line.slice(0, MAX_LINE_LENGTH));
  };
  return (await Promise.all([read("stdout"), read("stderr")])).flat();
}

async function readSecretValues(connection: Connection, job: string): Promise<string[]> {
  const own = buildSecretCatalog(connection.env).filter(({ readers }) => readers.some((reader) => reader === job));
  if (own.length === 0) return [];
  const paths = await readSecretPaths(
    connection.secrets("read the secrets, to remove them from a task's output"),
    connection.env,
  );
  if (own.some(({ path }) => paths.get(path) === "unreadable"))
    throw new Error("this token cannot read the job's secrets, which must be redacted from the log");
  return Object.values(secretValuesByField(paths, connection.env));
}

/** Removes the given values, in the encodings in which programs log them, and anything else that looks like a secret. */
export function redactOutput(text: string, secrets: readonly string[]): string {
  const forms = secrets
    .flatMap((value) => [
      ...value.split(/\r?\n/),
      encodeURIComponent(value),
      JSON.stringify(value).slice(1, -1),
      Buffer.from(value).toString("base64"),
    ])
    .filter(({ length }) => length >= MIN_SECRET_LENGTH)
    // Longest first, because one secret may contain another.
    .sort((a, b) => b.length - a.length);
  const rest = forms.reduce(
    (left, form) => left.replaceAll(form, REDACTED_SECRET_PLACEHOLDER),
    stripVTControlCharacters(text),
  );
  return redactRecognizedSecrets(rest).replace(ISSUED_TOKEN, REDACTED_SECRET_PLACEHOLDER);
}
