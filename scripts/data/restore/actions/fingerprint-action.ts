/** `gvfx data fingerprint`: prints the row count and hash of every table in the live Postgres. */
import { hostVolume } from "../../../../contracts/volumes";
import { JOBS } from "../../../../contracts/services";
import { toConvexDatabaseName } from "../../../../constructs/jobs/postgres";
import { runScript } from "../../../systems/ssh";
import type { RestoreCommandContext } from "../context";
import { buildLiveDatabaseFingerprintScript } from "../verify/containers";
import { parseFingerprint } from "../../../../runtime/restore/fingerprint";

export async function printLiveDatabaseFingerprint(
  { env, access, signal, progress, json, write }: RestoreCommandContext,
  { node = env.dataPlane.node }: { readonly node?: string },
): Promise<number> {
  const machine = access.machine(node);
  const { volumesRoot } = env.nodes.find(({ name }) => name === node)!;
  const step = progress.step(`read every row of Postgres on ${node}`);
  const fingerprint = parseFingerprint(
    await runScript(
      machine,
      buildLiveDatabaseFingerprintScript(
        `${volumesRoot}/${hostVolume(JOBS.postgres)}`,
        toConvexDatabaseName(env.dataPlane.convexInstance),
      ),
      { variables: access.sshVariables, signal },
    ),
  );
  step.done(`${fingerprint.tables.length} tables`);
  const { references, ...counts } = fingerprint;
  if (json) write(JSON.stringify({ environment: env.name, node, ...counts, references: references.length }, null, 2));
  else
    write(
      [...fingerprint.convex, ...fingerprint.tables]
        .map(({ name, rows, hash }) => `${name.padEnd(44)} ${String(rows).padStart(9)}  ${hash}`)
        .join("\n"),
    );
  return 0;
}
