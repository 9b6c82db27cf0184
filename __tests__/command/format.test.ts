import { formatBytes, formatDuration } from "../../scripts/command/format";

test.each([
  [400, "0.4 s"],
  [5_000, "5.0 s"],
  [60_000, "1 min"],
  [125_000, "2 min 5 s"],
  [3_600_000, "1 h"],
  [8.5 * 3_600_000, "8 h 30 min"],
  [3_605_000, "1 h"],
  [400 * 86_400_000, "400 d"],
  [NaN, "NaN s"],
])("%d ms is formatted as %s", (ms, text) => expect(formatDuration(ms)).toBe(text));

test.each([
  [0, "0 B"],
  [1, "1 B"],
  [2 ** 20, "1 MiB"],
  [2 ** 30, "1 GiB"],
  [5e9, "4.66 GiB"],
  [NaN, "NaN B"],
])("%d bytes are formatted as %s", (bytes, text) => expect(formatBytes(bytes)).toBe(text));
