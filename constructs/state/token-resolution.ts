/**
 * Speeds up cdktf's token resolution. cdktf resolves a stack twice, and each time builds a context and runs several
 * searches for every key and value, although few contain a token. This module copies literals directly and passes only
 * the rest to cdktf.
 */
import { Token, Tokenization, type ResolveOptions } from "cdktf";

const resolveWithCdktf = Tokenization.resolve;

/**
 * Runs synchronous `work` with `Tokenization.resolve` replaced by the faster version. cdktf has no option to set a
 * stack's resolver.
 */
export function withFastTokenResolution<T>(work: () => T): T {
  const previous = Tokenization.resolve;
  Tokenization.resolve = (value: unknown, options) => {
    try {
      return resolveTokens(value, options);
    } catch {
      // After an error, resolve the entire value again with cdktf's own resolver, so that the error names the invalid
      // value's full path.
      return resolveWithCdktf(value, options);
    }
  };
  try {
    return work();
  } finally {
    Tokenization.resolve = previous;
  }
}

function resolveTokens(value: unknown, options: ResolveOptions): unknown {
  if (isLiteral(value)) return value;
  // cdktf encodes a list token in an element and a map token in a key, so it must resolve those containers whole.
  if (Array.isArray(value) && value.every((item) => typeof item === "object" || isLiteral(item)))
    return value.map((item) => resolveTokens(item, options)).filter((item) => item !== undefined);
  if (!isPlainObject(value) || !Object.keys(value).every(isLiteral)) return resolveWithCdktf(value, options);
  const result: Record<string, unknown> = {};
  for (const key of Object.keys(value)) {
    const resolved = resolveTokens(value[key], options);
    if (resolved !== undefined) result[key] = resolved;
  }
  return result;
}

/** Matches a token inside a string. Number tokens are negative, and print as about -1e+289. */
const TOKEN_MARKER = /\{TfToken\[|e\+\d{3}/;

function isLiteral(value: unknown): boolean {
  if (typeof value === "string")
    return !TOKEN_MARKER.test(value) && value !== Token.STRING_MAP_TOKEN_VALUE && value !== Token.ANY_MAP_TOKEN_VALUE;
  if (typeof value === "number") return value >= 0;
  return value === undefined || value === null || typeof value === "boolean";
}

function isPlainObject(value: unknown): value is Record<string, unknown> {
  return Object.getPrototypeOf(value) === Object.prototype && !Tokenization.isResolvable(value);
}
