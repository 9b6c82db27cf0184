/** A minimal parser of Nomad templates for the guardrails. It finds assignments and the blocks that enclose them. */
import { getSecretVariablePath } from "../../contracts/secrets";

const TEMPLATE_ACTION = /\{\{-?\s*([\s\S]*?)\s*-?\}\}/g;

interface StoreSyntax {
  /** Matches the template action that opens a block in which a secret's fields are readable. */
  readonly opens: RegExp;
  /** Matches text that contains a reference to one of the secret's fields. */
  readonly hasField: RegExp;
  /** Matches text that consists only of a reference to one of the secret's fields. */
  readonly isField: RegExp;
}

/**
 * Builds the regular expressions that recognize how a template reads secrets from one store. A secret's field may only
 * be piped to functions without arguments, which rules out a hard-coded fallback value.
 */
function storeSyntax(opens: RegExp, value: RegExp): StoreSyntax {
  const field = String.raw`\{\{-?\s*(?:${value.source})(?: \| \w+)*\s*-?\}\}`;
  return {
    opens,
    hasField: new RegExp(field),
    isField: new RegExp(`^(["']?)${field}\\1\\s*(?:\\{\\{-?\\s*end\\s*-?\\}\\}\\s*)?$`),
  };
}

const STORE_SYNTAXES: readonly StoreSyntax[] = [
  storeSyntax(/^with secret "[^"]+"$/, /\.Data\.data\.\w+|index \.Data\.data "\w+"/),
  // Only Nomad variables under `secrets/` count as a secret store. Terraform writes all other variables, so their
  // values are in its state.
  storeSyntax(
    new RegExp(`^with nomadVar "${getSecretVariablePath('[^"]+')}"$`),
    /\.\w+\.Value|\(index \. "\w+"\)\.Value/,
  ),
];

/** Returns the offset ranges of a template that are inside a block that reads a secret. */
function findSecretBlockRanges(template: string, opens: RegExp): (readonly [from: number, to: number])[] {
  const open: { readonly at: number; secret: boolean }[] = [];
  const found: (readonly [number, number])[] = [];
  const close = (block: (typeof open)[number] | undefined, at: number): void => {
    if (block?.secret) found.push([block.at, at]);
  };
  for (const match of template.matchAll(TEMPLATE_ACTION)) {
    const [whole, action] = match;
    if (/^(if|range|with|define|block)\b/.test(action))
      open.push({ at: match.index + whole.length, secret: opens.test(action) });
    else if (/^else\b/.test(action)) {
      // A secret is not readable after the template's `else`, because that branch is rendered when the secret is
      // absent.
      const block = open.at(-1);
      close(block, match.index);
      if (block) block.secret = false;
    } else if (/^end\b/.test(action)) close(open.pop(), match.index);
  }
  return found;
}

/**
 * Returns the secret environment variables to which a template assigns a value that does not come from a secret store.
 * @param keys names of the secret environment variables
 * @param asEnv whether each line defines an environment variable. Otherwise the template is a script or a configuration
 * file, in which assigning the value of a shell or program variable is allowed
 */
export function findHardcodedSecretKeys(template: string, keys: ReadonlySet<string>, asEnv: boolean): string[] {
  const stores = STORE_SYNTAXES.map((store) => ({ ...store, inside: findSecretBlockRanges(template, store.opens) }));
  return [...template.matchAll(/(?<![\w.$])([A-Z][A-Z0-9_]{2,})(["']?)([ \t]*)([:=])[ \t]*([^\n]*)/g)].flatMap(
    (match) => {
      const [, key, quote, space, sign, rest] = match;
      if (!keys.has(key) || rest.startsWith("=")) return [];
      const literal =
        !asEnv && (quote || space || sign === ":") ? /^["'`](?!["'`$])/.test(rest) : !/^["']?\$|^$/.test(rest);
      if (!asEnv && !literal) return [];
      if (asEnv && sign === ":") return [];
      const fromStore = stores.some(
        ({ inside, hasField, isField }) =>
          inside.some(([from, to]) => match.index >= from && match.index < to) &&
          (key.endsWith("_URL") ? hasField : isField).test(rest),
      );
      return fromStore ? [] : [key];
    },
  );
}

/**
 * Returns the paths of the Nomad variables that a template reads, with undefined for each path that is not a literal.
 */
export function listNomadVariableReads(template: string): (string | undefined)[] {
  return [...template.matchAll(TEMPLATE_ACTION)].flatMap(([, action]) =>
    [...action.matchAll(/\bnomadVar(?:Exists)?\b(?:\s+"([^"]*)")?|\bnomadVarList\w*/g)].map(
      ([, path]) => path as string | undefined,
    ),
  );
}
