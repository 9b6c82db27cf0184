/** Another CA's certificate is not an expired one: real curl and TLS, against a double of Nomad on loopback. */
import { execFile } from "node:child_process";
import { mkdtempSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { OWNER_FUNCTIONS } from "../../constructs/cluster/apply/owner";
import { QUORUM_CHECK_FUNCTIONS } from "../../constructs/cluster/apply/quorum";
import { readCertificateExpiries } from "../../scripts/health/status/freshness-and-expiry";
import type { Connection } from "../../scripts/systems/connection";
import { readEarliestCertificateExpiry } from "../../scripts/systems/nomad/certificates";
import { existing } from "../cluster/support/cluster";
import { makeCertificates } from "../health/doctor/doubles/certificates";

const [valid, expired, other] = [makeCertificates(), makeCertificates(365, 0), makeCertificates()];
// A certificate's dates have whole seconds.
beforeAll(() => sleep(1_100));

test.each([
  ["a valid certificate", valid, valid.ca, "", "valid", "valid"],
  ["a valid certificate during a CA rotation", valid, other.ca + valid.ca, "", "valid", "valid"],
  ["an expired certificate", expired, expired.ca, "invalid", "expired", "expired"],
  ["another CA's certificate", valid, other.ca, "foreign", "valid", "foreign-ca"],
  ["another CA's expired certificate", expired, other.ca, "foreign", "foreign-ca", "foreign-ca"],
])("the apply script, the renewal and status recognize %s", async (_, { cert, key }, ca, script, renewal, status) => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-ca-"));
  const caFile = join(folder, "ca.pem");
  writeFileSync(caFile, ca);
  const env = existing((input) => {
    input.nomad.caFile = caFile;
    input.backend = { kind: "local", folder };
  });
  const server = createServer({ cert, key }, (_request, response) => response.end("[]"));
  await new Promise<void>((listening) => server.listen(0, "127.0.0.1", listening));
  const { port } = server.address() as AddressInfo;
  const url = `https://127.0.0.1:${port}`;
  const judge = (expiry: Promise<Date | undefined>) =>
    expiry.then(
      (at) => (+at! > Date.now() ? "valid" : "expired"),
      ({ id }: { id: string }) => id,
    );
  try {
    const settings = `set -eu; ca=${caFile}; address=127.0.0.1; http_port=${port}; nomad_unit=/dev/null\n`;
    const shell = await promisify(execFile)("sh", [
      "-c",
      `${settings}${OWNER_FUNCTIONS}${QUORUM_CHECK_FUNCTIONS}certificate_fault`,
    ]);
    expect([
      shell.stdout.trim(),
      await judge(readEarliestCertificateExpiry({ env, urls: () => [url] } as unknown as Connection)),
      await judge(readCertificateExpiries(env, [{ node: "server-1", url }], ca).then(([{ at }]) => at)),
    ]).toEqual([script, renewal, status]);
  } finally {
    server.close();
  }
});
