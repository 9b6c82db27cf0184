import { formatBytes, formatDuration } from "../../scripts/command/format";

test.each([
  [400, "0.4 s"],
  [5_000, "5.0 s"],
  [60_000, "1 min"],
  [125_000, "2 min 5 s"],
  [3_600_000, "1 h"],
  [8.5 * 3_600_000, "8 h 30 min"],
  [30 * 86_400_000, "30 d"],
])("%d ms is formatted as %s", (ms, text) => expect(formatDuration(ms)).toBe(text));

test.each([
  [0, "0 KiB"],
  [1, "1 KiB"],
  [2 ** 20, "1 MiB"],
  [2 ** 30, "1.0 GiB"],
  [5e9, "4.7 GiB"],
])("%d bytes are formatted as %s", (bytes, text) => expect(formatBytes(bytes)).toBe(text));
