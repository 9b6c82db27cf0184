/** Failures behind ProxyJump, with the last lines that OpenSSH 9.2 printed for each. */
import type { Port } from "../../contracts/units";
import { classifySshFailure } from "../../scripts/systems/ssh";

const target = { name: "node", user: "u", host: "127.0.0.1", port: 22 as Port, hostKey: "ssh-ed25519 AAAA" };
const changed = (host: string) =>
  `Host key for ${host} has changed and you have requested strict checking.\r\nHost key verification failed.\r\n`;
const CLOSED =
  "kex_exchange_identification: Connection closed by remote host\r\nConnection closed by UNKNOWN port 65535\r\n";

test.each([
  ["the jump host's key changed", changed("[bastion]:2222") + CLOSED, "other", /jump host \[bastion\]:2222/],
  ["its key is unknown", `Host key verification failed.\r\n${CLOSED}`, "other", /jump host.*Host key/],
  ["it rejects the login", `u@bastion: Permission denied (publickey).\r\n${CLOSED}`, "other", /jump host.*u@bastion/],
  [
    "the node is down",
    `channel 0: open failed: connect failed: Connection refused\r\nstdio forwarding failed\r\n${CLOSED}`,
    "unreachable",
    /refused/,
  ],
  ["the node's key changed", changed("node"), "host-key", /^node shows/],
])("an SSH failure through a jump host gets the expected reason and message when %s", (_, stderr, reason, message) =>
  expect(classifySshFailure(target, 255, stderr)).toMatchObject({ reason, message: expect.stringMatching(message) }),
);
