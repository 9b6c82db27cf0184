import fc from "../support/properties";
import {
  INITIAL_KEY_ROTATION_STATE,
  planNextRotationStep,
  parseRotation,
  currentRotationStep,
  type KeyRotationState,
} from "../../contracts/rotation";

test("a key rotation takes three deploys (accept the new key, use it, retire the old one), and leaves only the new key", () => {
  let generations: KeyRotationState = { accepted: [1], used: 1 };
  const seen = [];
  do {
    const next = planNextRotationStep(generations);
    seen.push([next.step, next.generations]);
    generations = next.generations;
  } while (currentRotationStep(generations) !== undefined);
  expect(seen).toEqual([
    ["accept", { accepted: [1, 2], used: 1 }],
    ["use", { accepted: [1, 2], used: 2 }],
    ["retire", { accepted: [2], used: 2 }],
  ]);
});

test("at every step of a key rotation, nodes that are one deploy apart accept the key that the other one uses", () => {
  fc.assert(
    fc.property(fc.integer({ min: 1, max: 1_000 }), fc.integer({ min: 1, max: 10 }), (first, steps) => {
      let before: KeyRotationState = { accepted: [first], used: first };
      for (let n = 0; n < steps; n++) {
        const { generations: after } = planNextRotationStep(before);
        expect(before.accepted).toContain(after.used);
        expect(after.accepted).toContain(before.used);
        before = after;
      }
    }),
  );
});

test("parseRotation returns the same key rotation state that was serialized to JSON", () => {
  expect(parseRotation(JSON.stringify(INITIAL_KEY_ROTATION_STATE), "x.json")).toEqual(INITIAL_KEY_ROTATION_STATE);
});

test.each([
  ["no JSON", "{", /^x\.json /],
  [
    "a key that is not used by anyone",
    JSON.stringify({ ...INITIAL_KEY_ROTATION_STATE, authority: { accepted: [1, 2], used: 3 } }),
    /authority\.used/,
  ],
  [
    "a gap",
    JSON.stringify({ ...INITIAL_KEY_ROTATION_STATE, gossipKey: { accepted: [1, 3], used: 1 } }),
    /gossipKey\.accepted/,
  ],
  [
    "three at once",
    JSON.stringify({ ...INITIAL_KEY_ROTATION_STATE, authority: { accepted: [1, 2, 3], used: 1 } }),
    /authority\.accepted/,
  ],
  ["a member too many", JSON.stringify({ ...INITIAL_KEY_ROTATION_STATE, vault: 1 }), /vault/],
])("parseRotation rejects a key rotation state file with %s, and names the invalid part", (_what, text, message) => {
  expect(() => parseRotation(text, "x.json")).toThrow(message);
});

test("parseRotation reports all errors in a key rotation state file at once", () => {
  expect(() => parseRotation(JSON.stringify({ authority: { accepted: [], used: 0 }, gossipKey: 1 }), "x.json")).toThrow(
    /gossipKey[\s\S]*managementToken[\s\S]*authority\.accepted/,
  );
});
