/** Reads templates as far as the rules need: which blocks enclose a place, and what is assigned there. */
import { secretVariable } from "../../contracts/secrets";

const ACTION = /\{\{-?\s*([\s\S]*?)\s*-?\}\}/g;

interface StoreSyntax {
  /** The action that opens a block in which a secret's fields are readable. */
  readonly opens: RegExp;
  /** Matches a text that contains a field of that secret. */
  readonly hasField: RegExp;
  /** Matches a text that is that field and nothing else. */
  readonly isField: RegExp;
}

/** A field counts only with functions that take no argument: no constant to fall back on. */
function storeSyntax(opens: RegExp, value: RegExp): StoreSyntax {
  const field = String.raw`\{\{-?\s*(?:${value.source})(?: \| \w+)*\s*-?\}\}`;
  return {
    opens,
    hasField: new RegExp(field),
    isField: new RegExp(`^(["']?)${field}\\1\\s*(?:\\{\\{-?\\s*end\\s*-?\\}\\}\\s*)?$`),
  };
}

const STORES: readonly StoreSyntax[] = [
  storeSyntax(/^with secret "[^"]+"$/, /\.Data\.data\.\w+|index \.Data\.data "\w+"/),
  // Terraform writes every other variable, so its values are in the state.
  storeSyntax(new RegExp(`^with nomadVar "${secretVariable('[^"]+')}"$`), /\.\w+\.Value|\(index \. "\w+"\)\.Value/),
];

/** Parts of a template that are inside a block that reads a secret, as pairs of offsets. */
function insideSecrets(template: string, opens: RegExp): (readonly [from: number, to: number])[] {
  const open: { readonly at: number; secret: boolean }[] = [];
  const found: (readonly [number, number])[] = [];
  const close = (block: (typeof open)[number] | undefined, at: number): void => {
    if (block?.secret) found.push([block.at, at]);
  };
  for (const match of template.matchAll(ACTION)) {
    const [whole, action] = match;
    if (/^(if|range|with|define|block)\b/.test(action))
      open.push({ at: match.index + whole.length, secret: opens.test(action) });
    else if (/^else\b/.test(action)) {
      // What follows is rendered when the secret is absent.
      const block = open.at(-1);
      close(block, match.index);
      if (block) block.secret = false;
    } else if (/^end\b/.test(action)) close(open.pop(), match.index);
  }
  return found;
}

/**
 * Keys that a template gives a value which it has not read from a secret store.
 * @param keys what is secret
 * @param asEnv every line is an environment variable; otherwise it is a script or a configuration, in which a variable of the shell or of the program may be passed on
 */
export function plainlyAssigned(template: string, keys: ReadonlySet<string>, asEnv: boolean): string[] {
  const stores = STORES.map((store) => ({ ...store, inside: insideSecrets(template, store.opens) }));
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

/** Paths of the Nomad variables that a template reads; undefined for a read whose path is not written out. */
export function variablesRead(template: string): (string | undefined)[] {
  return [...template.matchAll(ACTION)].flatMap(([, action]) =>
    [...action.matchAll(/\bnomadVar(?:Exists)?\b(?:\s+"([^"]*)")?|\bnomadVarList\w*/g)].map(
      ([, path]) => path as string | undefined,
    ),
  );
}
