/** Separates a failure of the platform from a failure of this computer to observe it. */
import { currentWriteGuard } from "../command/write-guard";
import { errorMessage } from "../command/format";

/** Thrown if a result is unknown, because this computer slept or was offline. The procedure can be resumed. */
export class InconclusiveResultError extends Error {}

/**
 * Runs `work`, whose failure counts only if this computer was awake and could reach Consul throughout.
 * @param attempts more than 1 only for work that changes nothing
 * @throws InconclusiveResultError in place of a failure that does not count
 */
export async function runDetectingSleepOrDisconnect<T>(work: () => Promise<T>, attempts = 1): Promise<T> {
  const guard = currentWriteGuard();
  const lapses = await guard?.countLapses();
  try {
    return await work();
  } catch (error) {
    if ((await guard?.countLapses()) === lapses) throw error;
    if (attempts > 1) return runDetectingSleepOrDisconnect(work, attempts - 1);
    throw new InconclusiveResultError(
      `${errorMessage(error)}\nThis computer slept or could not reach Consul meanwhile, so the result is unknown.`,
      { cause: error },
    );
  }
}
