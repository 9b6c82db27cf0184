/** Reads the last output of a crashed task, without secrets. A deploy's output may end up in a CI log. */
import { stripVTControlCharacters } from "node:util";
import { secretsOf } from "../../../contracts/secrets";
import { readSecretPaths, secretValuesByField } from "../../keys/secrets/state";
import type { Connection } from "../../systems/connection";
import { NomadClient } from "../../systems/nomad/client";
import type { FailingTask } from "../../systems/nomad/failing-tasks";
import { REDACTED, redactRecognizedSecrets } from "../diff/secrets";

const TAIL_BYTES = 8_192;
const MAX_LINES = { stdout: 3, stderr: 8 } as const;
const MAX_LINE_LENGTH = 400;
/** Shorter values would match parts of ordinary words. */
const MIN_SECRET_LENGTH = 4;
/** Consul tokens (UUIDs) and workload identities (JWTs), which Nomad gives to a task and no store lists. */
const ISSUED_TOKEN = /\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b|\beyJ[\w-]+\.[\w-]+\.[\w-]+/g;

/** @throws Error if the credentials cannot read the log, or the secrets that must be removed from it */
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
    // Drop a cut first line, because a part of a secret would not be recognized.
    const whole = Buffer.byteLength(tail) < TAIL_BYTES ? tail : tail.replace(/^[^\n]*/, "");
    const lines = redactOutput(whole, secrets).split(/[\r\n]+/);
    // Stack frames would displace the error's message, and each restart repeats the same lines.
    const relevant = lines.filter((line, at) => !/^\s*$|^\s+at /.test(line) && lines.lastIndexOf(line) === at);
    return relevant.slice(-MAX_LINES[stream]).map((line) => line.slice(0, MAX_LINE_LENGTH));
  };
  return (await Promise.all([read("stdout"), read("stderr")])).flat();
}

async function readSecretValues(connection: Connection, job: string): Promise<string[]> {
  const own = secretsOf(connection.env).filter(({ readers }) => readers.some((reader) => reader === job));
  if (own.length === 0) return [];
  const paths = await readSecretPaths(
    connection.secrets("read the secrets, to remove them from a task's output"),
    connection.env,
  );
  if (own.some(({ path }) => paths.get(path) === "unreadable"))
    throw new Error("this token cannot read the secrets that must be removed from it");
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
  const rest = forms.reduce((left, form) => left.replaceAll(form, REDACTED), stripVTControlCharacters(text));
  return redactRecognizedSecrets(rest).replace(ISSUED_TOKEN, REDACTED);
}
