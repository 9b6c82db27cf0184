/** Distinguishes real platform failures from errors caused by the operator's computer sleeping or going offline. */
import { currentWriteGuard } from "../command/write-guard";
import { errorMessage } from "../command/format";

/** Thrown if a result is unknown, because this computer slept or was offline. The procedure can be resumed. */
export class InconclusiveResultError extends Error {}

/**
 * Runs `work`, and treats its failure as inconclusive if this computer slept or lost contact with Consul meanwhile.
 * @param attempts how often to try while the result is inconclusive; use more than 1 only for read-only work
 * @throws InconclusiveResultError if the last attempt was inconclusive
 */
export async function runDetectingSuspendOrDisconnect<T>(work: () => Promise<T>, attempts = 1): Promise<T> {
  const guard = currentWriteGuard();
  const lapses = await guard?.countLapses();
  try {
    return await work();
  } catch (error) {
    if ((await guard?.countLapses()) === lapses) throw error;
    if (attempts > 1) return runDetectingSuspendOrDisconnect(work, attempts - 1);
    throw new InconclusiveResultError(
      `${errorMessage(error)}\nThis computer slept or could not reach Consul meanwhile, so the result is unknown.`,
      { cause: error },
    );
  }
}
