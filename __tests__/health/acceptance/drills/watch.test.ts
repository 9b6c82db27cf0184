import {
  buildProbeTimelineLane,
  measureLongestOutage,
  type ProbeHistory,
} from "../../../../scripts/drill/acceptance/availability-probes";

/** One sample a second that takes 100 ms: "+" answered, "-" failed. */
const watched = (marks: string): ProbeHistory => ({
  label: "API",
  samples: [...marks].map((mark, index) => ({
    at: index * 1_000,
    tookMs: 100,
    failure: mark === "+" ? undefined : "refused",
  })),
});

test.each<[string, number]>([
  ["", 0],
  ["++++", 0],
  // Measured from the end of the last response to the end of the next one.
  ["++-+", 2_000],
  ["+---+-+", 4_000],
  // No response followed, so the outage is still open.
  ["+--", 2_000],
  ["--", 1_100],
])("the longest outage in the probe sequence %p is %d ms", (marks, ms) =>
  expect(measureLongestOutage(watched(marks))).toBe(ms),
);

test("the timeline has one bar per run of successes or failures, with the failure's reason", () => {
  expect(buildProbeTimelineLane(watched("++--+"))).toEqual({
    label: "API",
    stretches: [
      { from: 0, to: 1_100, kind: "good", what: "answered" },
      { from: 2_000, to: 3_100, kind: "bad", what: "refused" },
      { from: 4_000, to: 4_100, kind: "good", what: "answered" },
    ],
  });
});
