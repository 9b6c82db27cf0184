/**
 * Reads CLOCK_MONOTONIC in milliseconds. All containers of a machine share it, so timestamps of different doubles are
 * comparable. Bun's process.hrtime and performance.now count from the start of the process instead.
 */
const CLOCK_MONOTONIC = 1;

/**
 * Returns a function that reads the clock in milliseconds.
 * @throws Error without Bun or glibc; the doubles' images have both
 */
export async function createMonotonicClock(): Promise<() => number> {
  // The module name is in a variable so that bundlers do not resolve it: only Bun provides it.
  const name = "bun:ffi";
  const { dlopen, FFIType } = (await import(name)) as typeof import("bun:ffi");
  const libc = dlopen("libc.so.6", { clock_gettime: { args: [FFIType.i32, FFIType.ptr], returns: FFIType.i32 } });
  const time = new BigInt64Array(2);
  return () => {
    libc.symbols.clock_gettime(CLOCK_MONOTONIC, time);
    return Number(time[0]) * 1_000 + Number(time[1]) / 1e6;
  };
}
