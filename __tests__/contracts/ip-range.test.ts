import { isInRange, isTailnetAddress } from "../../contracts/ip-range";

test.each([
  ["10.1.2.3", "10.0.0.0/8", true],
  ["11.0.0.0", "10.0.0.0/8", false],
  ["10.1.2.3", "10.1.2.3", true],
  ["10.1.2.4", "10.1.2.3", false],
  ["10.1.2.3", "0.0.0.0/0", true],
  ["fd00::1", "fd00::/8", true],
  ["10.1.2.3", "::/0", false],
  ["10.1.2.3", "10.0.0.0/33", false],
  ["10.1.2.3", "10.0.0.0/", false],
  ["registry.example", "10.0.0.0/8", false],
])("%s in %s: %s", (address, range, expected) => expect(isInRange(address, range)).toBe(expected));

test.each([
  ["100.64.0.0", true],
  ["100.127.255.0/24", true],
  ["100.128.0.0", false],
  ["100.64.example.com", false],
])("%s is a tailnet address: %s", (address, expected) => expect(isTailnetAddress(address)).toBe(expected));
