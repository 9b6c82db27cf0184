/**
 * Escapes text so that Terraform and Nomad pass it to a process verbatim. Text that cannot be escaped is refused by
 * environments/schema/text-checks.ts.
 */

/** Escapes `${` and `%{` for HCL, which evaluates the strings of Terraform and those of a Nomad task's `config`. */
export function escapeTemplates(text: string): string {
  return text.replace(/([$%])\{/g, "$1$1{");
}

/** Reverses `escapeTemplates`. */
export function unescapeTemplates(text: string): string {
  return text.replace(/([$%])\1\{/g, "$1{");
}

/**
 * Escapes a JSON document for use in a Terraform string. Terraform applies Unicode normalization, which would merge a
 * combining mark with the last letter of a preceding escape sequence, such as `\n`.
 */
export function escapeJsonDocument(json: string): string {
  // Testing every character for the Unicode property is slow, and a job is nearly all ASCII.
  return escapeTemplates(json.replace(/[\u0080-\uffff]+/g, (text) => text.replace(/\p{M}/gu, toUnicodeEscapes)));
}

/**
 * Quotes a value for an env file that Nomad renders from a template. It escapes what the template function `toJSON`
 * does, and also template delimiters and combining marks.
 */
export function quoteEnvFileValue(value: string): string {
  return JSON.stringify(value).replace(/[<>&\u2028\u2029{\p{M}]/gu, toUnicodeEscapes);
}

function toUnicodeEscapes(text: string): string {
  return text.replace(/[^]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}
