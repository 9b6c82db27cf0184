/** Checks the files on a node that the operator provides instead of a deploy: the gossip key and CA certificates. */
import type { X509Certificate } from "node:crypto";
import { formatGossipKeyCopyCommand } from "../../../../constructs/cluster/apply/consul";
import { nomadPaths } from "../../../../constructs/cluster/paths";
import { quoteIfNeeded, sh } from "../../../../contracts/shell";
import type { Environment } from "../../../../environments/schema";
import { gvfxInvocation } from "../../../command/invocation";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import type { FileFacts, NodeFacts } from "../probe/facts";
import { MIN_CA_LIFETIME } from "../thresholds";
import { GRANT_SUDO_FIX } from "../check";

const GROUP_AND_OTHER_PERMISSIONS = 0o077;
/** Key sizes that Consul's gossip encryption accepts: AES-128, AES-192 and AES-256. */
const GOSSIP_KEY_BYTES = [16, 24, 32];

/**
 * Checks that a secret file exists and is accessible only to its owner. Returns undefined if so, and otherwise the
 * problem.
 */
export function findSecretFileProblem(
  path: string,
  facts: FileFacts | undefined,
  fixIfAbsent: string,
): CheckOutcome | undefined {
  if (!facts || facts.state === "hidden") return inconclusiveOutcome(`${path} could not be inspected`, GRANT_SUDO_FIX);
  if (facts.state === "absent") return failedOutcome(`${path} does not exist`, fixIfAbsent);
  if (facts.isFolder) return failedOutcome(`${path} is a folder`, `sudo rm -r ${quoteIfNeeded(path)}; ${fixIfAbsent}`);
  if ((facts.mode & GROUP_AND_OTHER_PERMISSIONS) !== 0)
    return failedOutcome(
      `${path} has mode 0${facts.mode.toString(8)}, and holds a secret`,
      sh`sudo chmod 0600 ${path}`,
    );
  return undefined;
}

export function checkGossipKeyFile(
  { consul }: Pick<Environment, "consul">,
  { files, gossipKeyBytes }: NodeFacts,
): CheckOutcome {
  const path = consul.gossipKeyFile;
  const fix =
    `Copy it from a Consul server or a node that has it: ` +
    `${formatGossipKeyCopyCommand(path)} (one line, base64; the servers have it in their configuration as "encrypt")`;
  const wrong = findSecretFileProblem(path, files.get(path), fix);
  if (wrong) return wrong;
  if (gossipKeyBytes === undefined) return inconclusiveOutcome(`${path} could not be read`, GRANT_SUDO_FIX);
  return GOSSIP_KEY_BYTES.includes(gossipKeyBytes)
    ? passedOutcome(`${path}, a key of ${gossipKeyBytes * 8} bits`)
    : failedOutcome(
        `${path} holds no gossip key: it decodes to ${gossipKeyBytes} bytes instead of ${GOSSIP_KEY_BYTES.join(", ")}`,
        fix,
      );
}

/**
 * Checks that a CA certificate file exists and does not expire soon.
 * @param whose names the servers whose certificates the CA signed, for messages
 */
export function checkNodeCaFile(path: string, whose: string, { files, certificates }: NodeFacts): CheckOutcome {
  const fix = `Copy the CA certificate (PEM) that signed the ${whose} certificates to ${path}, mode 0644`;
  const facts = files.get(path);
  if (!facts || facts.state === "hidden") return inconclusiveOutcome(`${path} could not be inspected`, GRANT_SUDO_FIX);
  if (facts.state === "absent") return failedOutcome(`${path} does not exist`, fix);
  return checkCertificateExpiry(path, certificates.get(path) ?? [], fix);
}

export function checkCertificateExpiry(
  path: string,
  certificates: readonly Pick<X509Certificate, "validTo">[],
  fix: string,
  now: Date = new Date(),
): CheckOutcome {
  if (certificates.length === 0) return failedOutcome(`${path} holds no certificate`, fix);
  // The file may contain a previous CA as well as the current one, so the latest expiry counts.
  const lasts = Math.max(...certificates.map((certificate) => Date.parse(certificate.validTo)));
  const until = new Date(lasts).toISOString().slice(0, 10);
  return lasts - now.getTime() < MIN_CA_LIFETIME.milliseconds
    ? failedOutcome(`${path} expires on ${until}`, `Renew the CA, then: ${fix}`)
    : passedOutcome(`${path}, until ${until}`);
}

/**
 * Checks the expiry of the node's Nomad agent certificate. A foundation deploy renews it within
 * `nomad.certificateRenewal` of expiry.
 */
export function checkNomadAgentCertificate(
  { name, nomad }: Pick<Environment, "name" | "nomad">,
  { files, certificates }: NodeFacts,
  now: Date = new Date(),
): CheckOutcome {
  const path = nomadPaths({ nomad }).certificate;
  const facts = files.get(path);
  if (!facts || facts.state === "hidden") return inconclusiveOutcome(`${path} could not be inspected`, GRANT_SUDO_FIX);
  if (facts.state === "absent") return passedOutcome("none yet: foundation creates it");
  const [certificate] = certificates.get(path) ?? [];
  const fix = `Deploy foundation, which renews it, one node at a time: ${gvfxInvocation(name)} deploy foundation`;
  if (!certificate) return failedOutcome(`${path} holds no certificate, so the Nomad agent would not start again`, fix);
  const ends = Date.parse(certificate.validTo);
  const until = new Date(ends).toISOString().slice(0, 10);
  return ends - now.getTime() < nomad.certificateRenewal.milliseconds
    ? failedOutcome(`expires on ${until}: without a deploy before then, the servers will reject each other`, fix)
    : passedOutcome(`until ${until}`);
}
