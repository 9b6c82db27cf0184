/** Checks the one secret in a recovery kit that Consul issued, and that a rebuilt Consul therefore rejects. */
import { JOBS } from "../../../contracts/services";
import { requireJobSecret } from "../../../contracts/secrets";
import { errorMessage } from "../../command/format";
import { gvfxInvocation } from "../../command/invocation";
import type { Connection } from "../../systems/connection";
import { ConsulClient } from "../../systems/consul/client";
import type { SecretStore } from "../../systems/secret-store";

const FIELD = "CONSUL_SNAPSHOT_TOKEN";

/** Returns the shell command that creates a token for Consul's snapshots and stores it, without printing it. */
export function replaceSnapshotTokenCommand(gvfx: string): string {
  return (
    "consul acl token create -description gvfx-backup -policy-name global-management | sed -n 's/^SecretID: *//p' | " +
    `${gvfx} secrets put ${FIELD} --file - --overwrite`
  );
}

/** Returns a warning, unless the backups need no Consul token or Consul accepts the stored one. */
export async function checkConsulSnapshotToken(
  connection: Connection,
  store: SecretStore,
): Promise<string | undefined> {
  const { env } = connection;
  if (!env.dataPlane.backup.clusterSnapshots.consul.permitted) return undefined;
  const fix = replaceSnapshotTokenCommand(gvfxInvocation(env.name));
  try {
    const token = (await store.read(requireJobSecret(JOBS.backup, FIELD).path))?.fields[FIELD];
    const { addresses, transport } = connection.consul("anybody");
    // A missing token is reported with the other required secrets.
    if (!token || (await new ConsulClient(addresses[0], transport, token).ownToken())) return undefined;
    return `Warning: Consul rejects ${FIELD}, so every backup would lack Consul's snapshot.\nFix: ${fix}`;
  } catch (error) {
    return `Warning: ${FIELD} was not checked: ${errorMessage(error)}.\nFix: if Consul was rebuilt, run ${fix}`;
  }
}
