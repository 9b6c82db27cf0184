/**
 * The restore engine, in this folder, chooses a recovery point, verifies the fetched files, recovers Postgres and checks
 * the result. It decides in TypeScript and acts only through a RestoreHost. `gvfx data restore` provides one over SSH and
 * Docker, and the rehearsal job provides one in its own containers. See docs/decisions/0005-data-plane.md#a-separate-job-rehearses-restores.
 *
 * The engine is not in shell, because comparing manifests and choosing among streams need a JSON parser. Each caller
 * fetches for itself, into one folder layout: a restore may copy a live folder, and the job has only a repository.
 */

/** A shell program of constructs/jobs/restore-programs.ts. `find-commits` only reads. */
export type PostgresProgram = "find-commits" | "recover";

/** The place where a backup was fetched. Each method returns the lines of output, and throws if the script fails. */
export interface RestoreHost {
  /**
   * Runs POSIX shell code as root, with GNU's or BusyBox's tools, `set -eu`, `LC_ALL=C` and a function `fail MESSAGE`. If the code sets
   * `$work`, that folder is removed at its end.
   */
  run(script: string): Promise<string[]>;
  /** Runs a program as root in the Postgres image, with `$PGDATA` set to the folder `pgdata` of `volume`. */
  runInPostgresImage(
    program: PostgresProgram,
    volume: string,
    variables: Readonly<Record<string, string>>,
  ): Promise<string[]>;
}

/** Shell code with which a host removes a script's `$work`. */
export const REMOVE_WORK_FOLDER = '[ -z "${work:-}" ] || rm -rf "$work"';
