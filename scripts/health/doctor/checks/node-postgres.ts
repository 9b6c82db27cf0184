/**
 * Checks that Postgres on the data node has data checksums enabled, and that its collation version matches the one that
 * the data was created with.
 */
import { REINDEX_GUIDE, STALE_COLLATIONS_QUERY } from "../../../../contracts/postgres";
import { quoteShellWord } from "../../../../contracts/shell";
import type { Environment } from "../../../../environments/schema";
import { errorMessage } from "../../../command/format";
import { gvfxInvocation } from "../../../command/invocation";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import { buildPostgresContainerIdCommand } from "../../../systems/platform-postgres";
import { GRANT_SUDO_FIX, passWithWarning } from "../check";
import type { NodeFacts } from "../probe/facts";
import { postgresVersionFile } from "../probe/plan";

const QUERY = `SELECT current_setting('data_checksums'), (${STALE_COLLATIONS_QUERY})`;

/** @param onNode runs a script as root on the data node, and returns its output lines */
export async function checkPostgresChecksumsAndCollation(
  env: Environment,
  { files }: Pick<NodeFacts, "files">,
  onNode: (script: string) => Promise<readonly string[]>,
): Promise<CheckOutcome> {
  const file = postgresVersionFile(env);
  const state = files.get(file)?.state;
  if (state === "absent") return passedOutcome("no database yet; a new one has data checksums");
  if (state !== "present") return inconclusiveOutcome(`${file} could not be inspected`, GRANT_SUDO_FIX);

  const [answer = ""] = await onNode(
    `server=$(${buildPostgresContainerIdCommand(env)}) || exit
[ -z "$server" ] || docker exec "$server" psql -U postgres -XAtc ${quoteShellWord(QUERY)}`,
  ).catch((error: unknown) => [errorMessage(error)]);
  const [, checksums, stale] = /^(on|off)\|(.*)$/.exec(answer) ?? [];
  if (!checksums)
    return inconclusiveOutcome(
      `Postgres could not be queried: ${answer || "it is not running"}`,
      `${gvfxInvocation(env.name)} logs gvfx-postgres`,
    );
  if (stale)
    return failedOutcome(
      `the indexes of ${stale} were built with another collation version, so queries may miss rows`,
      `Follow ${REINDEX_GUIDE}`,
    );
  return checksums === "on"
    ? passedOutcome("data checksums are on, and the collation version matches")
    : passWithWarning(
        "data checksums are off, so a corrupt row is backed up and restored unnoticed",
        "Follow docs/runbooks/upgrade-postgres.md#enable-data-checksums",
      );
}
