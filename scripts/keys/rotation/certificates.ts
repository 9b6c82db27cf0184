/** Issues every node a new Nomad TLS key and certificate from the same CA. Works even if the old ones expired. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Environment } from "../../../environments/schema";
import { gvfxInvocation } from "../../command/invocation";
import type { ProcedureStepSequence } from "../../procedure/step";
import { isOnlyCertificateRenewal } from "../../systems/terraform/certificate-renewal";
import type { TerraformDeployOperations } from "../../systems/terraform/terraform";
import { requireNoUndeployedChanges } from "./shared-keys";

interface CertificateRotationOptions {
  readonly deployer: TerraformDeployOperations;
  readonly say: (line: string) => void;
  /** The earliest expiry among the nodes' Nomad certificates; undefined if unknown. */
  readonly expiry: Date | undefined;
}

export const formatCertificateRenewalCommand = ({ name }: Pick<Environment, "name">): string =>
  `${gvfxInvocation(name)} rotate certificates --confirm ${name}`;

/** Returns a warning if the certificates are within `nomad.certificateRenewal` of their expiry. */
export function formatCertificateRenewalWarning(
  env: Environment,
  expiry: Date | undefined,
  now: number,
): string | undefined {
  if (!expiry || +expiry - now > env.nomad.certificateRenewal.milliseconds) return undefined;
  const day = expiry.toISOString().slice(0, 10);
  return `Warning: Nomad's certificates are valid until ${day}, and a release does not renew them.\nFix: ${formatCertificateRenewalCommand(env)}`;
}

/**
 * Returns the steps that replace every node's Nomad key and certificate.
 * @throws Error if Nomad is reachable, and the foundation stack has undeployed changes other than a due renewal
 */
export async function planCertificateRotation({
  deployer,
  say,
  expiry,
}: CertificateRotationOptions): Promise<ProcedureStepSequence> {
  await deployer.synthesize();
  const replace = deployer.addresses("foundation", /\/pki\/.+-key$/).filter((address) => !/\.pki_ca-key/.test(address));
  if (expiry && +expiry <= Date.now()) {
    const recover = async (): Promise<void> => {
      say(
        `the certificates expired at ${expiry.toISOString()}, so the Nomad agents restart at once, with this checkout's configuration`,
      );
      // Apply only the node resources: planning the whole stack would fail on Nomad's expired certificate.
      await deployer.apply("foundation", { replace, targets: deployer.addresses("foundation", /\/nodes\/turn-/) });
      say(`${replace.length} nodes received a new key and certificate, and Nomad has a leader`);
    };
    return [{ title: "replace the expired certificates", run: recover }];
  }
  await requireNoUndeployedChanges({ gvfx: deployer.gvfx, hasChanges: () => hasOtherChanges(deployer) }, "foundation");
  const run = async (): Promise<void> => {
    await deployer.apply("foundation", { replace });
    say(`${replace.length} nodes received a new key and certificate, one at a time`);
  };
  return [{ title: "replace the certificates", run }];
}

async function hasOtherChanges(deployer: TerraformDeployOperations): Promise<boolean> {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-plan-"));
  try {
    const plan = await deployer.plan("foundation", join(folder, "foundation.tfplan"));
    return plan !== undefined && !isOnlyCertificateRenewal(plan);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
