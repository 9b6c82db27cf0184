import { mostReportedAddress } from "../../scripts/systems/public-address";

test("the majority of the IPv4 answers counts, and nothing else", () => {
  expect(mostReportedAddress(["<html>", "203.0.113.9", "198.51.100.7\r", "198.51.100.7"])).toBe("198.51.100.7");
  expect(mostReportedAddress(["<html>", "", "2001:db8::1"])).toBeUndefined();
});
