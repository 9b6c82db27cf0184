import { nonEmpty } from "../support/non-empty";
import fc from "../support/properties";
import { estimateTextWidth } from "../../lab/drills/report/text-width";
import {
  LABEL_OFFSET_PX,
  placeDurationLabels,
  placeEventLabels,
  type SvgTextAnchor,
} from "../../lab/drills/report/labels";
import { MIN_TIMELINE_WIDTH_PX, TimeScale } from "../../lab/drills/report/scale";

const words = fc.constantFrom(
  "all is well",
  "server-2 killed",
  "Nomad starts a replacement",
  "server-1 cut off from Consul alone, but not from Nomad",
  "x".repeat(200),
);
const events = fc.array(fc.record({ share: fc.double({ min: 0, max: 1, noNaN: true }), text: words }), {
  maxLength: 9,
});

/** Returns a label's horizontal extent at a given drawing width. */
const box = (
  share: number,
  width: number,
  text: string,
  anchor: SvgTextAnchor,
  shift: number,
): readonly [number, number] => {
  const [at, length] = [share * width + shift, estimateTextWidth(text)];
  return anchor === "start"
    ? [at, at + length]
    : anchor === "end"
      ? [at - length, at]
      : [at - length / 2, at + length / 2];
};
const apart = (one: readonly [number, number], other: readonly [number, number]): boolean =>
  one[1] < other[0] || other[1] < one[0];
const pairs = <T>(all: readonly T[]): (readonly [T, T])[] =>
  all.flatMap((one, index) => all.slice(index + 1).map((other) => [one, other] as const));

test("event labels on the timeline do not overlap, at its minimum width or any greater one", () => {
  fc.assert(
    fc.property(events, fc.constantFrom(1, 1.3, 2, 4), (given, stretched) => {
      const width = MIN_TIMELINE_WIDTH_PX * stretched;
      const placed = placeEventLabels(given).map((label, index) => ({
        ...label,
        box: box(
          given[index].share,
          width,
          label.text,
          label.anchor,
          label.anchor === "end" ? -LABEL_OFFSET_PX : LABEL_OFFSET_PX,
        ),
      }));
      for (const {
        box: [left, right],
      } of placed) {
        expect(left).toBeGreaterThanOrEqual(-0.001);
        expect(right).toBeLessThanOrEqual(width + 0.001);
      }
      for (const [one, other] of pairs(placed)) if (one.row === other.row) expect(apart(one.box, other.box)).toBe(true);
    }),
    { numRuns: 400 },
  );
});

test("of two close events on the timeline, the earlier one's label is placed higher, so that no marker line crosses a label", () => {
  const placed = placeEventLabels([0.3, 0.302, 0.304].map((share, index) => ({ share, text: `event ${index}` })));
  expect(placed.map(({ row }) => row)).toEqual([2, 1, 0]);
  expect(nonEmpty(placed).every(({ anchor }) => anchor === "start")).toBe(true);
});

test("a label is not placed in a row where a later event's line would cross it", () => {
  const placed = placeEventLabels([
    { share: 0.1, text: "x".repeat(10) },
    { share: 0.2, text: "y".repeat(12) },
    { share: 0.35, text: "z" },
  ]);
  expect(placed.map(({ row }) => row)).toEqual([2, 1, 0]);
});

test("a label that fits on neither side is truncated, and its full text is kept", () => {
  const [label] = placeEventLabels([{ share: 0.5, text: "x".repeat(200) }]);
  expect(label.text).toMatch(/^x+…$/);
  expect(label.whole).toBe("x".repeat(200));
});

test("duration labels on the timeline never overlap, and the first one is always placed", () => {
  const dimensions = fc.array(
    fc
      .tuple(fc.double({ min: 0, max: 1, noNaN: true }), fc.double({ min: 0, max: 1, noNaN: true }))
      .map(([a, b]) => ({ from: Math.min(a, b), to: Math.max(a, b), text: "none 31.2 s" })),
    { maxLength: 8, minLength: 1 },
  );
  fc.assert(
    fc.property(dimensions, fc.constantFrom(1, 1.3, 2, 4), (given, stretched) => {
      const placed = placeDurationLabels(given);
      const boxes = placed.flatMap((place, index) =>
        place ? [box(place.at, MIN_TIMELINE_WIDTH_PX * stretched, given[index].text, place.anchor, place.shift)] : [],
      );
      for (const [one, other] of pairs(boxes)) expect(apart(one, other)).toBe(true);
      expect(placed[0]).toBeDefined();
    }),
    { numRuns: 400 },
  );
});

describe("the timeline's time axis", () => {
  test("is labelled in seconds relative to the fault, with at most one tick mark per 46 pixels", () => {
    const scale = new TimeScale({ from: 992_000, to: 1_062_000 }, 1_000_000);
    expect(scale.marks().map(({ text }) => text)).toEqual(["0", "10", "20", "30", "40", "50", "60"]);
    expect(new TimeScale({ from: 0, to: 20_000 }, 10_000).marks().map(({ text }) => text)).toEqual([
      "−10",
      "−8",
      "−6",
      "−4",
      "−2",
      "0",
      "2",
      "4",
      "6",
      "8",
      "10",
    ]);
    for (const length of [50, 900, 30_000, 300_000, 7_200_000])
      expect(new TimeScale({ from: 0, to: length }, 0).marks().length).toBeLessThanOrEqual(
        Math.floor(MIN_TIMELINE_WIDTH_PX / 46) + 1,
      );
  });

  test("clamps times outside its range to the edge", () => {
    const scale = new TimeScale({ from: 100, to: 200 }, 100);
    expect([scale.x(50), scale.x(150), scale.x(900), scale.width(0, 150)]).toEqual(["0%", "50%", "100%", "50%"]);
    expect(new TimeScale({ from: 100, to: 100 }, 100).x(100)).toBe("0%");
  });
});
