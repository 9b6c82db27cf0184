import { selectMostReportedIpAddress } from "../../scripts/systems/public-address";

test("the most often reported IPv4 address is chosen, and responses that are not IPv4 addresses are ignored", () => {
  expect(selectMostReportedIpAddress(["<html>", "203.0.113.9", "198.51.100.7\r", "198.51.100.7"])).toBe("198.51.100.7");
  expect(selectMostReportedIpAddress(["<html>", "", "2001:db8::1"])).toBeUndefined();
});
