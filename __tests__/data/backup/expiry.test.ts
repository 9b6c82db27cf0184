/** When the backup job may remove data. Runs retention.sh's functions, with doubles of restic and the other fragments. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadShellScript } from "../../../constructs/shell-script";

/** The retention policy is a double too: it keeps the newer of two snapshots. */
const RETENTION = loadShellScript("constructs/jobs/backup/retention.sh", {
  VERIFIED_FILE_PREFIX: "verified-",
  RETENTION_PROGRAM: "NR == 1",
});
const DOUBLES = `
BACKUP_MOUNT=. steps=. errors=errors damaged=damaged local=local RESTIC_REPOSITORY=local S3_REPOSITORY=s3
NODE=backup DATA_NODE=data RESERVE_MIB=0 least_reserve=0
retried() { "$@"; }
limited() { echo "$RESTIC_REPOSITORY $1" >>calls; }
in_s3() ( RESTIC_REPOSITORY=s3; "$@" )
warn() { echo "warning $1" >>calls; }
newest_first() { cat; }
free_mib() { echo 100; }
elapsed() { true; }
within_interval() { :; }
live_bases() { :; }
horizon() { :; }
current_stream() { :; }
`;

/** Runs a function while the marker files exist, and returns restic's calls as "repository subcommand". */
function listResticCalls(command: string, markers: readonly string[]): string[] {
  const cwd = mkdtempSync(join(tmpdir(), "gvfx-expiry-"));
  try {
    for (const table of ["local", "s3"]) writeFileSync(join(cwd, table), "new\nold\n");
    for (const marker of ["calls", ...markers]) writeFileSync(join(cwd, marker), "");
    const script = `${RETENTION}${DOUBLES}${command} >/dev/null && cat calls`;
    return execFileSync("sh", ["-c", script], { cwd, encoding: "utf8" }).split("\n").filter(Boolean);
  } finally {
    rmSync(cwd, { recursive: true });
  }
}

const LOCAL = ["local forget", "local prune"];

test.each<[string, string, string[], string[]]>([
  ["retention prunes both intact repositories", "expire yes", [], [...LOCAL, "s3 forget", "s3 prune"]],
  ["retention removes nothing while the local repository is damaged", "expire yes", ["damaged"], []],
  ["retention removes nothing from a damaged S3 repository", "expire yes", ["damaged-s3"], LOCAL],
  ["retention removes nothing from S3 after a failed copy", "expire yes", ["copy-failed"], LOCAL],
  ["retention can be limited to the local repository", "expire no", [], LOCAL],
  ["a full disk prunes an intact repository, then repacks it", "free_space", [], [...LOCAL, "local prune"]],
  ["a full disk removes nothing from a damaged repository", "free_space", ["damaged"], []],
])("%s", (_title, command, markers, calls) => {
  expect(listResticCalls(command, markers)).toEqual(calls);
});
