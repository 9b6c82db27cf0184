import { parseCron } from "../../contracts/cron";

test.each(["0-0", "sun-sun", "00-0/2", "1,0-sun"])(
  "the weekdays %s are refused, as Nomad reads the whole week",
  (days) => {
    expect(() => parseCron(`0 3 * * ${days}`)).toThrow("for Sunday alone, use 0");
  },
);

test("Sunday alone, and a range of one value in any other place, keep their meaning", () => {
  expect(parseCron("0-0 0-0 1-1 jan-jan 0,1-1")).toEqual([[0], [0], [1], [1], [0, 1]]);
});
