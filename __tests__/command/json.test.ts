import { formatJson } from "../../scripts/command/json";

test.each([
  [{ detail: "a", fix: "b" }, { mend: "b" }],
  [{ error: "a", unchecked: true }, { unasked: true }],
  [{ silentFor: 1, healthySince: "a" }, { wellSince: "a" }],
  [
    { twoWorkersMs: 0, healthyAfterSeconds: null, down: {} },
    { wellAfterSeconds: null, away: {} },
  ],
  [{ restarted: [], secondsUntilHealthy: 3 }, { secondsUntilWell: 3 }],
  [{ what: "a", fix: "b" }, {}],
])(
  "the --json output for the result %j also contains the old key names %j, for backward compatibility",
  (result, released) => {
    expect(JSON.parse(formatJson({ results: [result] }))).toEqual({ results: [{ ...result, ...released }] });
  },
);
