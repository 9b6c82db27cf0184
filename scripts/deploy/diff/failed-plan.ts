/** Turns a failed `terraform plan` into an entry of the diff report. */
import { PROTECTED_RESOURCES, protectedResource } from "../../../constructs/guardrails/protected";
import { RunFailed } from "../../systems/run";
import { explainNomadRefusal } from "../../systems/terraform/nomad";
import { errorMessage } from "../../command/format";
import type { StackPlanOutcome } from "./report";
import { redactRecognizedSecrets } from "./secrets";

/** Advice by the error in Terraform's output. */
const FIXES: readonly (readonly [RegExp, string])[] = [
  [
    /signed\s+by\s+unknown\s+authority/,
    "\nFix: if it is Nomad's certificate, the CA file is stale or the node belongs to another cluster; gvfx doctor names its owner",
  ],
  [/certificate\s+has\s+expired/, "\nFix: if it is Nomad's certificate, see docs/runbooks/certificates-expired.md"],
  [
    /(Unable to find remote state|Unsupported attribute)[^]*cross-stack-reference-input-/,
    "\nFix: this stack reads a value that another has not published yet. Deploy them in order: gvfx deploy",
  ],
];

/**
 * Returns the plan's error, and the protected resources that it would have destroyed.
 * @param paths maps each resource address to its construct path
 */
export function describeFailedPlan(
  stack: string,
  error: unknown,
  paths: ReadonlyMap<string, string>,
): StackPlanOutcome {
  const output = error instanceof RunFailed ? stripErrorFrames(error.transcript) : errorMessage(error);
  const refused = [...output.replace(/\s+/g, " ").matchAll(/Resource (\S+) has lifecycle\.prevent_destroy set/g)].map(
    ([, address]) => {
      const [type, name] = address.split(".");
      const loss =
        protectedResource(type, paths.get(address) ?? address, name)?.loss ??
        PROTECTED_RESOURCES.find((row) => row.type === type)?.loss ??
        "it is protected";
      return { what: type === "nomad_job" ? `job ${name}` : address, loss };
    },
  );
  const fix = FIXES.find(([pattern]) => pattern.test(output))?.[1] ?? explainNomadRefusal(stack, output);
  return { outcome: "failed", stack, problem: redactRecognizedSecrets(extractErrors(output)) + fix, refused };
}

/** Removes the box-drawing characters that Terraform prints around its errors. */
function stripErrorFrames(output: string): string {
  return output
    .split("\n")
    .map((line) => line.replace(/^[╷│╵]\s?/, ""))
    .join("\n");
}

/** Returns Terraform's output from the first error onward, dropping the refresh log before it. */
function extractErrors(output: string): string {
  const at = output.search(/^Error: /m);
  return (at < 0 ? output : output.slice(at)).trim();
}
