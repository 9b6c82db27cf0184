/**
 * Walks the real command tree with the real handlers and clients: no dry run sends a write, and no confirmation passes
 * without a terminal. Servers and programs are doubles: see tree-cli.ts.
 */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { listModes } from "../../scripts/command/modes";
import { createProgram } from "../../scripts/registry";
import { environment } from "../jobs/support/example-environment";
import { buildLine, listCommands, listDryRunLines } from "./support/command-tree";
import type { TreeOutcome, TreeRun } from "./support/tree-cli";

const TIME_LIMIT_MS = 400_000;
const commands = listCommands(createProgram(() => environment));

function runLines(run: TreeRun): TreeOutcome[] {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-tree-"));
  const output = join(folder, "outcomes.json");
  const { PATH, NODE_OPTIONS, TMPDIR } = process.env;
  try {
    const script = ["--import", "tsx", join(__dirname, "support/tree-cli.ts")];
    const env = { PATH, NODE_OPTIONS, TMPDIR, HOME: folder };
    execFileSync(process.execPath, [...script, JSON.stringify(run), output], { env, timeout: TIME_LIMIT_MS });
    return JSON.parse(readFileSync(output, "utf8")) as TreeOutcome[];
  } finally {
    rmSync(folder, { recursive: true });
  }
}

const listWrites = (outcomes: readonly TreeOutcome[]): string[] =>
  outcomes.flatMap(({ line, writes }) => writes.map((write) => `${line}: ${write}`));

/** Shows that a dry run came as far as a real run's first write. A new dry run must reach a server or a program. */
const PROGRESS: readonly (readonly [line: RegExp, said: RegExp])[] = [
  [/^preview/, /stacks/],
  [/^diff --from|^diff app --from/, /no change|"planned"/],
  [/^hcp init/, /changes would be made/],
  [/^data move/, /Request a base backup/],
  [/^data restore --undo/, /would revert the restore of 20260101T000000Z/],
  [/^data restore --start/, /halt trading/],
  [/^data restore --discard-old/, /would remove \S+gvfx-restore-01234567/],
  // The nodes have no repository. listing.programs.test.ts runs these plans to their end.
  [/^data restore/, /no reachable node has a backup repository/],
  [/^cutover plan(?! --roll-back)/, /gate|"steps"/],
  [/^docs/, /^$|differs from the code/],
];

test(
  "no dry run sends a write, alone or with any other flag of its mode",
  () => {
    const outcomes = runLines({ lines: commands.flatMap(listDryRunLines) });
    expect(listWrites(outcomes)).toEqual([]);
    const stoppedEarly = outcomes.filter(({ line, said, calls }) => {
      const [, expected] = PROGRESS.find(([pattern]) => pattern.test(line)) ?? [];
      return expected ? !expected.test(said) : calls.length === 0;
    });
    expect(stoppedEarly).toEqual([]);
  },
  TIME_LIMIT_MS,
);

const CONSENT_FLAG = /^--(yes|confirm|accept-\w+-positions)$/;
/** Modes that these doubles do not lead to their question. */
const NOT_REACHED = [
  // See archive.test.ts and restore.programs.test.ts.
  /^data move/,
  /^data restore --in-place/,
  // See data/volumes/backup.programs.test.ts.
  /^data restore --volume/,
];

test(
  "no confirmation passes without a terminal: the command fails, writes nothing, and names the flag",
  () => {
    const lines = commands
      .flatMap((command) =>
        listModes(command)
          .filter(({ optional }) => optional.some((input) => CONSENT_FLAG.test(input)))
          // `deploy --plan` takes one stack. The plan is the consent to apply, so it asks only about the claims.
          .map(({ selectors }) =>
            buildLine(command, selectors.includes("--plan") ? [...selectors, "<stack>", "--alone"] : selectors),
          ),
      )
      .filter((line) => !NOT_REACHED.some((pattern) => pattern.test(line.join(" "))));
    // Most commands ask only if the claims cannot be read. A resume is then refused before its question.
    const outcomes = [true, false].flatMap((withoutClaims) =>
      runLines({ lines: lines.filter(([name]) => (name !== "trading") === withoutClaims), withoutClaims }),
    );
    expect(outcomes.map(({ line }) => line)).toEqual(expect.arrayContaining(["trading resume", "deploy", "release"]));
    expect(listWrites(outcomes)).toEqual([]);
    const namesFlag = (said: string): boolean => CONSENT_FLAG.test(/Fix: .*\badd (--[\w-]+)/s.exec(said)?.[1] ?? "");
    expect(outcomes.filter(({ status, said }) => status === 0 || !namesFlag(said))).toEqual([]);
  },
  TIME_LIMIT_MS,
);

test("planted commands are caught: a dry run that writes, one outside the command frame, and a question that is skipped", () => {
  const lines = ["client --plan", "unguarded --plan", "unconfirmed"].map((line) => `planted ${line}`.split(" "));
  expect(listWrites(runLines({ lines }))).toEqual([
    "planted client --plan: refused: send a DELETE request to planted.invalid",
    "planted unguarded --plan: DELETE planted.invalid/data",
    "planted unconfirmed: DELETE planted.invalid/data",
  ]);
});
