/** Formatting of command output. */
import { splitLongLinesBySentence, writeStderr, writeStdout } from "../../scripts/command/output";

const { GVFX_ENV } = process.env;
afterEach(() => {
  jest.restoreAllMocks();
  if (GVFX_ENV === undefined) delete process.env.GVFX_ENV;
  else process.env.GVFX_ENV = GVFX_ENV;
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
