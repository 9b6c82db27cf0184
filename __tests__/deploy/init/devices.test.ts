/** Resolving a name to a tailnet device. The status is a double of `tailscale status --json`. */
import { findDevice } from "../../../scripts/deploy/init/devices";
import { readTailnet } from "../../../scripts/deploy/init/tailnet";

function peer(DNSName: string, host: number, more: object = {}) {
  const HostName = DNSName.split(".")[0];
  return {
    HostName,
    DNSName: `${DNSName}.ts.net.`,
    OS: "linux",
    UserID: 1,
    TailscaleIPs: [`100.80.${host >> 8}.${host & 255}`],
    Online: true,
    ...more,
  };
}

async function find(word: string, ...peers: object[]): Promise<string> {
  const status = {
    BackendState: "Running",
    MagicDNSSuffix: "own.ts.net",
    Self: peer("mac.own", 99),
    Peer: { ...peers },
  };
  return findDevice(await readTailnet(async () => JSON.stringify(status)), word).address;
}

const reinstalled = peer("pi-1.own", 2, { HostName: "pi" });

test.each([
  [
    "an expired duplicate",
    [peer("pi.own", 1, { Expired: true, Online: false }), reinstalled],
    /0\.1 .*expired\n.*0\.2 /,
  ],
  ["an offline duplicate", [peer("pi.own", 1, { Online: false }), reinstalled], /0\.1 .*offline\n.*0\.2 /],
  [
    "a shared device of the same name",
    [peer("pi.other", 1), peer("pi.own", 2)],
    /0\.2 .*\n.*pi\.other\.ts\.net .*shared/,
  ],
  ["a shared device with an own one's host name", [peer("pi.other", 1), reinstalled], /0\.2 .*\n.*0\.1 .*shared/],
])(
  "a device name is refused as ambiguous given %s, and an IP address selects the device",
  async (_name, peers, candidates) => {
    await expect(find("pi", ...peers)).rejects.toThrow(new RegExp(`More than one[^]*${candidates.source}`));
    expect(await find("100.80.0.2", ...peers)).toBe("100.80.0.2");
  },
);

test.each([
  ["has expired", peer("pi.own", 1, { Expired: true })],
  ["shared from another tailnet", peer("pi.other", 1)],
  ["No device", peer("pi.other", 1, { ShareeNode: true })],
])("the only matching device is refused if it is unusable, with the message: %s", (message, only) =>
  expect(find("pi", only)).rejects.toThrow(message),
);

test("a name resolves to the online tailnet device with that DNS name, not to another device with that OS hostname", async () => {
  expect(await find("PI", peer("pi.own", 1), reinstalled)).toBe("100.80.0.1");
});

test.each([
  ["mullvad", 4],
  ["own", 23],
])(
  "with 500 other peers in the '%s' tailnet, the error for a mistyped device name lists the intended one and has %i lines",
  async (domain, lines) => {
    const others = Array.from({ length: 500 }, (_, i) => peer(`exit-${i}.${domain}`, 256 + i));
    const message = await find("servr-1", ...others, peer("server-1.own", 1)).catch((error: Error) => error.message);
    expect([message.split("\n").length, message.includes("server-1")]).toEqual([lines, true]);
  },
);
