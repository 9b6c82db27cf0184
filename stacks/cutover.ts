/**
 * The cutover stack, which supports the reversible migration from the legacy host to Nomad. It creates the Consul keys
 * that select where the worker runs and traffic goes, the watchdog job (the guardian), the cutover's ACL tokens, and
 * Terraform preconditions that require the cutover's checks (gates) to have passed.
 */
import type { Construct } from "constructs";
import type { ImageLock } from "../contracts/images";
import type { Environment } from "../environments/schema";
import { migrationSecretVariables } from "../constructs/access/secret-rights";
import { LegacyLease } from "../constructs/consul/legacy-lease";
import { consulProvider } from "../constructs/consul/provider";
import { CutoverGateResults } from "../constructs/cutover/evidence";
import { CutoverOperator } from "../constructs/cutover/operator";
import { CutoverSwitches } from "../constructs/cutover/switches";
import { guardianJob } from "../constructs/jobs/guardian";
import { NomadJob } from "../constructs/nomad/job";
import { nomadProvider } from "../constructs/nomad/provider";
import { configureBackend } from "../constructs/state/backend";
import { PlatformStack } from "../constructs/state/platform-stack";
import { TerraformData } from "../constructs/state/terraform-data";

export interface CutoverStackProps {
  readonly environment: Environment;
  readonly images: ImageLock;
  /** PEM of the CA that signed the Nomad servers' certificates, from the foundation stack. */
  readonly nomadCaPem: string;
}

export class CutoverStack extends PlatformStack {
  constructor(scope: Construct, id: string, props: CutoverStackProps) {
    super(scope, id);
    const { environment, images } = props;
    const { namespace } = environment.nomad;
    const appNodes = environment.nodes.map((node) => node.name);

    configureBackend(this, environment.backend);
    nomadProvider(this, { environment, caPem: props.nomadCaPem });
    consulProvider(this, environment);

    const switches = new CutoverSwitches(this, "switches", { namespace, protect: environment.protect });
    const operator = new CutoverOperator(this, "operator", {
      namespace,
      appNodes,
      hasServices: environment.services !== undefined,
      secretVariables: migrationSecretVariables(environment),
      foreignJobs: environment.nomad.adopt !== undefined,
    });
    const legacyLease = new LegacyLease(this, "legacy-lease", {
      namespace,
      leaseNodes: appNodes,
      retired: environment.legacy.retired,
    });

    const evidence = new CutoverGateResults(this, "evidence", { namespace });
    new NomadJob(this, "guardian", {
      job: guardianJob(environment, images),
      preventDestroy: false,
      requireImageDigests: environment.requireImageDigests,
      // Automatic rollback requires a completed data migration: until legacy and Nomad share one Convex database, a
      // rollback to legacy loses data.
      preconditions:
        environment.cutover.guardianMode === "act"
          ? evidence.requires("data-move", 'Letting the guardian act (cutover.guardianMode = "act")')
          : [],
      // The guardian reads the cutover's Consul keys as soon as it starts, so they must exist first.
      dependsOn: [switches.keys],
    });
    // Output the cutover operator's tokens and the legacy worker's lease settings. Read them with `terraform output
    // -raw NAME`.
    this.addTokenOutput("operator-nomad-token", operator.nomadToken.secretId, "Nomad token of the cutover's operator");
    this.addTokenOutput(
      "operator-consul-token",
      operator.consulSecretId,
      "Consul token of the cutover's operator, for gvfx lease",
    );
    if (legacyLease.secretId !== undefined)
      this.addTokenOutput(
        "legacy-lease-token",
        legacyLease.secretId,
        "Consul token with which the legacy worker holds the lease",
      );
    if (environment.legacy.retired) {
      new TerraformData(this, "legacy-retired", {
        input: { host: environment.legacy.host.tailnetAddress },
        lifecycle: { precondition: evidence.requires("watch", "Retiring legacy (legacy.retired)") },
      });
    }
  }
}
