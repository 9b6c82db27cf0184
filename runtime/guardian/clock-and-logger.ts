export interface Clocks {
  /** The wall clock, which may step either way. Use it only to show a time, or to compare with another program's. */
  now: () => number;
  /** A clock that starts at the wall clock's time and never steps. Use it for every delay, interval and deadline. */
  steadyNow: () => number;
}

/** The dependencies that tests replace in every part of the guardian. */
export interface ClockAndLogger extends Clocks {
  log: (level: string, message: string) => void;
}
