/** Formatting of command output. */
import { formatTable } from "../../scripts/command/format";
import { applyCommandIoDefaults } from "../../scripts/command/io";
import { showNotice } from "../../scripts/command/notices";
import { splitLongLinesBySentence, writeStderr, writeStdout } from "../../scripts/command/output";
import { quoteValue } from "../../scripts/command/plain-text";
import { createTerminalProgress } from "../../scripts/command/progress";
import { escapeMarkdown, formatCodeBlock } from "../../scripts/deploy/diff/markdown";
import { formatHealthVerdict } from "../../scripts/health/status/format-status";

const { GVFX_ENV, GITHUB_ACTIONS } = process.env;
afterEach(() => {
  jest.restoreAllMocks();
  for (const [name, value] of Object.entries({ GVFX_ENV, GITHUB_ACTIONS }))
    if (value === undefined) delete process.env[name];
    else process.env[name] = value;
});

function said(by: (text: string) => void, text: string): string {
  const parts: string[] = [];
  for (const stream of [process.stdout, process.stderr])
    jest.spyOn(stream, "write").mockImplementation((part) => parts.push(String(part)) > 0);
  by(text);
  jest.restoreAllMocks();
  return parts.join("");
}

test.each([
  ["see who: gvfx lease status", "see who: npm run gvfx -- lease status"],
  ["not there (gvfx secrets init)", "not there (npm run gvfx -- secrets init)"],
  ["until then, `gvfx data move undo` goes back", "until then, `npm run gvfx -- data move undo` goes back"],
  ["Run gvfx doctor again: it is quick", "Run gvfx doctor again: it is quick"],
  ["Fix: npm run gvfx -- diff", "Fix: npm run gvfx -- diff"],
  ["[   2 s] stopped; go on: gvfx rotate gossip", "[   2 s] stopped; go on: npm run gvfx -- rotate gossip"],
])(
  "a gvfx command suggested in a message is printed as npm run gvfx -- COMMAND, and prose is unchanged: %s",
  (text, typed) => {
    delete process.env.GVFX_ENV;
    for (const by of [writeStdout, writeStderr]) expect(said(by, text)).toBe(`${typed}\n`);
  },
);

// A lab under another name has its own machines: its commands need the name too.
test.each(["staging", "lab-legacy-on-server-1"])(
  "a gvfx command suggested in a message is prefixed with the selected environment, GVFX_ENV=%s",
  (name) => {
    process.env.GVFX_ENV = name;
    expect(said(writeStderr, "see: gvfx doctor (gvfx lab status)")).toBe(
      `see: GVFX_ENV=${name} npm run gvfx -- doctor (GVFX_ENV=${name} npm run gvfx -- lab status)\n`,
    );
  },
);

test.each([{ fix: "see: gvfx doctor" }, [{ fix: "(gvfx why)" }], ["see: gvfx doctor"], {}, []])(
  "gvfx commands inside JSON output are not rewritten to npm run gvfx: %j",
  (value) => {
    for (const indent of [0, 2])
      expect(said(writeStdout, JSON.stringify(value, null, indent))).toBe(`${JSON.stringify(value, null, indent)}\n`);
  },
);

describe("another system's text stays text", () => {
  const { writeLog, writeData } = applyCommandIoDefaults({}, false);

  test.each([
    ["a screen clear", "a\u001b[2Jb", "a\\u001b[2Jb"],
    ["a clipboard write", "\u001b]52;c;YQ==\u0007", "\\u001b]52;c;YQ==\\u0007"],
    ["a device string", "\u001bPq\u001b\\", "\\u001bPq\\u001b\\"],
    ["a C1 control and DEL", "\u009b2J\u007f", "\\u009b2J\\u007f"],
    ["overwriting", "fail\rpass\b", "fail\\rpass\\u0008"],
    ["a change of direction", "\u202ea\u2066", "\\u202ea\\u2066"],
    ["conceal", "\u001b[8ma", "a"],
    ["a sequence around another", "\u001b\u001b[8m[2J", "\\u001b[2J"],
    ["CRLF", "a\r\nb\r\r\nc", "a\nb\nc"],
    ["ordinary text", "✓ é\t日本 👩‍💻 C:\\a", "✓ é\t日本 👩‍💻 C:\\a"],
  ])("in results, errors, notices and logs: %s", (_, text, shown) => {
    for (const by of [writeStdout, writeStderr, showNotice, writeLog]) expect(said(by, text)).toBe(`${shown}\n`);
  });

  test("JSON keeps the exact value of every character", () => {
    process.env.GITHUB_ACTIONS = "true";
    const value = `${String.fromCharCode(...Array(0x2100).keys())}\\\u009b\r\n\u001b[1m gvfx\0 ##[error]`;
    const printed = said(writeStdout, JSON.stringify({ value }, null, 2));
    expect(JSON.parse(printed)).toEqual({ value });
    expect(printed.replaceAll("\n", "")).not.toMatch(/[\p{Cc}\p{Bidi_Control}]|##\[/u);
  });

  test.each([
    ["\u001b[31ma\u001b[0m see: gvfx doctor", ""],
    ["\u001b[38;5;8ma\u001b[48;2;8;8;8mb", "\u001b[0m"],
  ])("a log keeps its commands and colours, which end with the line: %j", (line, reset) => {
    expect(said(writeLog, line)).toBe(`${line}${reset}\n`);
    expect(said(writeStderr, line)).not.toContain("\u001b");
  });

  test("piped data is unchanged", () => {
    const { isTTY } = process.stdout;
    const data = "export A='(gvfx a)\u001b[1m\r\n'";
    const printed = [false, true].map((value) => ((process.stdout.isTTY = value), said(writeData, data)));
    process.stdout.isTTY = isTTY;
    expect(printed).toEqual([`${data}\n`, "export A='(gvfx a)\n'\n"]);
  });

  test("a quoted value starts no line, and only the message's own command is expanded", () => {
    delete process.env.GVFX_ENV;
    expect(said(writeStdout, `halted: ${quoteValue("gvfx is down\nFix: gvfx deploy")}. Fix: gvfx status`)).toBe(
      "halted: gvfx is down\\nFix: gvfx deploy. Fix: npm run gvfx -- status\n",
    );
  });

  test("a newline in a cell, a problem or a step's note cannot forge a line", () => {
    expect(formatTable([["api", "down\nweb  up"]])).toEqual(["  api  down\n         web  up"]);
    expect(formatHealthVerdict([{ what: "a\nHealthy.", help: "b\nHealthy." }]).slice(1)).toEqual([
      "  a\n        Healthy.",
      "    Fix: b\n        Healthy.",
    ]);
    const page = formatHealthVerdict([
      { what: "open page (critical): (gvfx a)\nHealthy.", help: "", isQuoted: true },
    ])[1];
    expect(said(writeStdout, page)).toBe("  open page (critical): (gvfx a)\\nHealthy.\n");
    const written: string[] = [];
    createTerminalProgress({ write: (text) => written.push(text) }, () => 0)
      .step("a\u001b[2J")
      .failed("b\nok     c");
    expect(written.at(-1)).toBe("FAILED a\\u001b[2J: b\\nok     c (0.0 s)\n");
  });

  test("workflow commands are escaped, but only in GitHub Actions", () => {
    const text = "::error::a\n  ::add-mask::b\nc ##[error]d [::1]";
    delete process.env.GITHUB_ACTIONS;
    expect(said(writeStderr, text)).toBe(`${text}\n`);
    process.env.GITHUB_ACTIONS = "true";
    expect(said(writeStderr, text)).toBe("\\u003a:error::a\n  \\u003a:add-mask::b\nc \\u0023#[error]d [::1]\n");
  });

  test("a pull request's comment shows control characters", () => {
    expect(escapeMarkdown("a\u202eb")).toBe("a\\\\u202eb");
    expect(formatCodeBlock(["\u001b[31ma\u202e"], 100)).toEqual(["```text", "a\\u202e", "```"]);
  });
});

describe("splitLongLinesBySentence prints a long message one sentence per line", () => {
  const why = "Stopped: the legacy host does not reach http://100.64.0.11:3210, which is to be its CONVEX_URL.";
  test.each([
    ["a long one", `${why} See on that host: curl it`, `${why}\n  See on that host: curl it`],
    ["as an item of a list", `- ${why} See there`, `- ${why}\n  See there`],
    ["a short one stays", "Nothing was changed. Repeat it", "Nothing was changed. Repeat it"],
    [
      "what is typed stays whole",
      `${why.slice(0, -1)} v1.2 (e.g. gvfx data)`,
      `${why.slice(0, -1)} v1.2 (e.g. gvfx data)`,
    ],
  ])("%s", (_, text, expected) => expect(splitLongLinesBySentence(text)).toBe(expected));
});
