/** Texts that Terraform, cdktf, Nomad or a template could alter, and an environment that passes them to processes. */
import { TerraformStack, Testing } from "cdktf";
import { NomadProvider } from "@cdktf/provider-nomad/lib/provider";
import { declaredJobs } from "../../../constructs/jobs/declared";
import { AppVariables } from "../../../constructs/jobs/variables";
import { NomadJob } from "../../../constructs/nomad/job";
import { EnvironmentError, parseEnvironment } from "../../../environments/parse";
import type { Environment } from "../../../environments/schema";
import { colocated } from "../../environments/support/colocated";
import fc from "../../support/properties";
import type { TerraformJson } from "../../stacks/support/synthesized";
import { pinned } from "./example-environment";

export const CARRIED: readonly string[] = [
  ["Signal for ${pair}", "${1}-USDT", "${", "$${a}", "$$${a}", "%{http_code}", "%%{a}", "%{ if true }", "${~a~}"],
  ["${NOMAD_JOB_ID}", "${node.unique.name}", '${upper("a")}', "$HOME", "{{ 1 }}", '${a}{{ env "HOME" }}'],
  ['"', "'", "\\", "\\n", "\\u0041", "`a`", "a #b", " a ", "a\nB=c", "\r\n${a}", "a\r", "\t\u0007\u007f", "<&>"],
  ["é😀中", "\u2028\u2029", "\u0085\u00a0", "a\ufeff", "\n\u0303", "${\u0307", "1e+289", "--", "--help", "-e", "|"],
].flat();

/** Each text with a part of the reason for which it is refused. */
export const REFUSED: readonly (readonly [text: string, reason: string])[] = [
  ["a\0", "U+0000"],
  ["a\ud83d", "U+D83D"],
  ["${TfToken[TOKEN.0]}", "cdktf"],
  ["#{TfToken[TOKEN.0]}", "cdktf"],
  ["&{TfToken[TOKEN.0]}", "cdktf"],
  ["-1.888154589708815e+289", "cdktf"],
  ["String Map Token Value", "cdktf"],
  ["e\u0301", "NFC"],
  [`a${"\u0316".repeat(31)}`, "combining"],
  ["\ufeffa", "U+FEFF"],
  ["a\u0600", "U+0600"],
  ["\r$${a}", "U+000D"],
];

const fragment = fc.oneof(
  { weight: 8, arbitrary: fc.constantFrom(...CARRIED) },
  { weight: 8, arbitrary: fc.constantFrom(..."$%{}~\\\"'# \r\n") },
  { weight: 4, arbitrary: fc.string({ unit: "binary", minLength: 1, maxLength: 2 }) },
  { weight: 1, arbitrary: fc.constantFrom(...REFUSED.map(([text]) => text)) },
);
export const anyText = fc.string({ unit: fragment, minLength: 1, maxLength: 6 });

export const nameTexts = (prefix: string, texts: readonly string[]): Record<string, string> =>
  Object.fromEntries(texts.map((text, index) => [`${prefix}_${index}`, text]));

const mapValues = <T>(record: object, value: T): Record<string, T> =>
  Object.fromEntries(Object.keys(record).map((key) => [key, value]));

/**
 * Returns an environment with each text as a setting of every service (`SHARED_n`), as a setting of the job `text`
 * (`OWN_n`), and as a word of its command.
 * @param secrets names of the job's secrets
 */
export function environmentWith(texts: readonly string[], secrets: readonly string[] = []): Environment {
  const [shared, own] = [nameTexts("SHARED", texts), nameTexts("OWN", texts)];
  return parseEnvironment("test", {
    ...colocated,
    legacy: { ...colocated.legacy, retired: true },
    tuning: { api: shared, worker: shared, frontend: shared, rlService: shared },
    app: {
      settings: mapValues({ ...shared, ...own }, "string"),
      secrets: Object.fromEntries(secrets.map((name) => [name, { required: true }])),
      jobs: { text: { command: ["echo", ...texts], memory: "128MiB", tuning: own, secrets } },
    },
  });
}

/** Returns the paths of the fields that refuse a text. */
export function findRefusingFields(text: string): string[] {
  try {
    environmentWith([text]);
    return [];
  } catch (error) {
    if (!(error instanceof EnvironmentError)) throw error;
    return error.findings.map(({ path }) => path);
  }
}

/** Synthesizes the app's variables and the declared job alone. */
export function synthesizeTexts(environment: Environment, address: string, secretId?: string): TerraformJson {
  const stack = new TerraformStack(Testing.app(), "texts");
  new NomadProvider(stack, "nomad", { address, secretId });
  new AppVariables(stack, "variables", { environment });
  new NomadJob(stack, "job", { job: declaredJobs(environment, pinned)[0], preventDestroy: false });
  return JSON.parse(Testing.synth(stack)) as TerraformJson;
}
