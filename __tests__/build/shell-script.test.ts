import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { loadShellScript, stripShellComments } from "../../constructs/shell-script";
import { shellCode, type ShellValue } from "../../contracts/shell";
import { findShellContexts } from "../../contracts/shell-context";
import { SOURCE_ROOT } from "../../environments/source-root";

function load(source: string, values?: Record<string, ShellValue>): string {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-script-"));
  try {
    writeFileSync(join(folder, "example.sh"), source);
    return loadShellScript(relative(SOURCE_ROOT, join(folder, "example.sh")), values);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

test("a shell script loses its comment lines, but keeps the shebang and any # that does not start a comment line", () => {
  expect(load('#!/bin/sh\n# Why.\n#\n  # Indented.\necho "${#1} # text"\n')).toBe('#!/bin/sh\necho "${#1} # text"\n');
});

test("loadShellScript inserts shell code verbatim, and does not expand placeholders inside the values", () => {
  expect(load("@@A@@ @@B_2@@ @@A@@\n", { A: shellCode("$& @@B_2@@\n# kept"), B_2: 0 })).toBe(
    "$& @@B_2@@\n# kept 0 $& @@B_2@@\n# kept\n",
  );
});

test("loadShellScript quotes any other value for the position of its placeholder", () => {
  expect(load(`@@A@@ '@@A@@' "@@A@@" @@B@@\n`, { A: "$a b", B: ["c", "d e"] })).toBe(
    `'$a b' '$a b' ""'$a b'"" c 'd e'\n`,
  );
});

test("a shell script may have a byte order mark and CRLF line endings", () => {
  expect(load("\uFEFF# Why.\r\ntrue\r\n")).toBe("true\n");
});

test("loadShellScript throws for a placeholder without a value, and for a value without a placeholder", () => {
  expect(() => load("@@A@@\n")).toThrow("no value was given for @@A@@");
  expect(() => load("# @@A@@\n", { A: 1 })).toThrow("has no placeholder for A");
});

const filesIn = (...folders: string[]) =>
  folders.flatMap((folder) =>
    readdirSync(join(SOURCE_ROOT, folder), { recursive: true, encoding: "utf8" }).map((file) => `${folder}/${file}`),
  );

test("the quotes of every script with placeholders balance, so that its values can be quoted", () => {
  const unbalanced = filesIn("constructs", "scripts", "migration", "lab/commands").filter((file) => {
    if (!file.endsWith(".sh")) return false;
    const parts = stripShellComments(readFileSync(join(SOURCE_ROOT, file), "utf8")).split(/@@\w+@@/);
    return parts.length > 1 && findShellContexts([...parts, ""]).at(-1) !== "unquoted";
  });
  expect(unbalanced).toEqual([]);
});

test("no script uses `wait -n`, which can miss a child's exit and block forever", () => {
  const scripts = filesIn("constructs", "runtime", "scripts", "migration", "lab/commands").filter((file) =>
    file.endsWith(".sh"),
  );
  const code = (file: string) => stripShellComments(readFileSync(join(SOURCE_ROOT, file), "utf8"));
  expect(scripts).toContain("constructs/gateway/gateway.sh");
  expect(scripts.filter((file) => /(?<![\w-])wait +-[a-z]*n/.test(code(file)))).toEqual([]);
});

test("every .sh and .awk file of the constructs and the commands is loaded with loadShellScript, and every loaded file exists", () => {
  const files = filesIn("constructs", "scripts", "migration", "lab/commands");
  const loaded = files
    .filter((file) => file.endsWith(".ts"))
    .flatMap((file) => [...readFileSync(join(SOURCE_ROOT, file), "utf8").matchAll(/loadShellScript\(\s*"(.+?)"/g)])
    .map(([, path]) => path);
  expect(new Set(loaded)).toEqual(new Set(files.filter((file) => /\.(sh|awk)$/.test(file))));
});
