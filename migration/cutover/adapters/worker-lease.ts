/** Implements the cutover's `CutoverLeaseClient` with the functions behind `gvfx lease`. */
import { CommandInterrupted } from "../../../scripts/command/errors";
import { assessLease, type LeaseCommandHints } from "../../../scripts/worker/assess";
import { handOverWorker } from "../../../scripts/worker/handover";
import { readLease } from "../../../scripts/worker/read-lease";
import type { LeaseStateApi } from "../../../scripts/worker/sources";
import { revokeWorkerOwnership } from "../revoke-ownership";
import type { CutoverLeaseClient } from "../clients";

export function createCutoverLeaseClient(sources: LeaseStateApi, commands: LeaseCommandHints): CutoverLeaseClient {
  return {
    async holder() {
      const { holder } = assessLease(await readLease(sources), commands);
      return holder && (holder.side ?? "other");
    },
    give: (to, { legacyWorkerStopped }, signal) =>
      handOverWorker(sources, to, { commands, legacyWorkerStopped, signal }),
    async assign(to) {
      const { owner } = await sources.readKeys();
      if (!owner)
        throw new Error(`the worker-owner key does not exist, so the owner cannot be set. Fix: ${commands.deploy}`);
      if (owner.value === to || (await sources.setOwner(to, owner.index))) return;
      const found = (await sources.readKeys()).owner?.value;
      if (found !== to)
        throw new Error(
          `another client set the worker owner to ${found ?? "nobody"} at the same moment; check: ${commands.status}`,
        );
    },
    async giveToNobody(signal) {
      const result = await revokeWorkerOwnership(sources, { signal });
      switch (result.outcome) {
        case "taken":
          return;
        case "no-key":
          throw new Error(
            `the worker-owner key does not exist, so the owner cannot be cleared. Fix: ${commands.deploy}`,
          );
        case "still-held":
          throw new Error(
            `the worker owner is set to nobody, but the lease is still held after ${Math.round(result.waitedMs / 1_000)} s: ` +
              `the worker that holds it will stop before the lease expires; check: ` +
              `${commands.status}${result.lastError ? ` (${result.lastError.message})` : ""}`,
          );
        case "set-again":
          throw new Error(
            `during the wait for the lease, another client set the worker owner to ${result.found ?? "nobody"}; check: ${commands.status}`,
          );
        case "interrupted":
          throw new CommandInterrupted("interrupted during the wait for the lease");
      }
    },
  };
}
