/** A CA certificate that replaces the example's placeholder. */
const CA_PEM = `-----BEGIN CERTIFICATE-----
MIIBoDCCAUegAwIBAgIUQFQ38BWmZqAQ0mIqZR891HxS2WUwCgYIKoZIzj0EAwIw
JjEkMCIGA1UEAwwbQ29uc3VsIEFnZW50IENBIG9mIHNvbWVib2R5MB4XDTI2MTIy
MTAyMjU0NFoXDTM2MTIxODAyMjU0NFowJjEkMCIGA1UEAwwbQ29uc3VsIEFnZW50
IENBIG9mIHNvbWVib2R5MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEcuPybvEl
4fpoUAyklLp5ztDDJq5E1cOQPGSe8HMvWTOMQfL0ZTSTNx73Ft5Erihm29M4//5X
B3E4lXuPVmEp6qNTMFEwHQYDVR0OBBYEFNl3cgcmFNpTF8G11yW/YCjiMjGhMB8G
A1UdIwQYMBaAFNl3cgcmFNpTF8G11yW/YCjiMjGhMA8GA1UdEwEB/wQFMAMBAf8w
CgYIKoZIzj0EAwIDRwAwRAIgZ6EdCf3u4qOfRl/pSAF5rQT4msz7OPsKpPh+oL4C
oeYCICFZrRJdtFKq+OT4g95UP1qo6d4dciCRLaFrJJRPn7Hl
-----END CERTIFICATE-----
`;
const KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJk2v1Qw8sT5uHf3nLe7oGj4iVr9bQxMBq5pC8mR1vX0 somebody";

/**
 * Fills in the worked example as an operator would, replacing every placeholder.
 * @param value an environment file's content, or part of it
 */
export function withRealMachines<T>(value: T): T {
  if (typeof value === "string") return text(value) as T;
  if (Array.isArray(value)) return value.map(withRealMachines) as T;
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, withRealMachines(inner)])) as T;
}

function text(value: string): string {
  if (value.startsWith("-----BEGIN")) return CA_PEM;
  if (/^(ssh|ecdsa)-/.test(value)) return value.split(" ").length > 2 ? KEY : KEY.replace(/ somebody$/, "");
  if (/^0{64}$/.test(value)) return "5a".repeat(32);
  return value
    .replaceAll("example-tailnet", "somebodys-tailnet")
    .replaceAll("example.com", "gold.test")
    .replaceAll("100.64.", "100.80.");
}
