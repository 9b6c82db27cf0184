/** Tests that run in a fixed order on one lab, and log their progress. */

const began = Date.now();
export const secondsSince = (time: number): string => ((Date.now() - time) / 1_000).toFixed(0);
export const log = (line: string): void =>
  void process.stderr.write(`[${secondsSince(began).padStart(4)} s] ${line}\n`);

let failedStep: string | undefined;

/** A test that logs its duration. After a failed `step` it fails at once. */
export function check(title: string, minutes: number, body: () => Promise<void> | void): void {
  test(
    title,
    async () => {
      if (failedStep) throw new Error(`not reached: "${failedStep}" failed`);
      const start = Date.now();
      log(`== ${title}`);
      try {
        await body();
        log(`== passed in ${secondsSince(start)} s: ${title}`);
      } catch (error) {
        log(`== FAILED after ${secondsSince(start)} s: ${title}\n${String(error)}`);
        throw error;
      }
    },
    minutes * 60_000,
  );
}

/** A check that everything after it depends on. */
export function step(title: string, minutes: number, body: () => Promise<void>): void {
  check(title, minutes, async () => {
    // Set first, because a timeout throws nothing here.
    failedStep = title;
    await body();
    failedStep = undefined;
  });
}
