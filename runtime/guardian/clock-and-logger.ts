/** The dependencies that tests replace in every part of the guardian. */
export interface ClockAndLogger {
  now: () => number;
  log: (level: string, message: string) => void;
}
