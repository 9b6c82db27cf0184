/** Delivers and applies each node's configuration bundle without breaking the Nomad servers' quorum. */
import {
  Fn,
  TerraformLocal,
  type FileProvisioner,
  type ITerraformDependable,
  type RemoteExecProvisioner,
  type SSHProvisionerConnection,
} from "cdktf";
import { Construct } from "constructs";
import type { Environment } from "../../environments/schema";
import { APPLY_SCRIPT_BODY, renderApplyScriptHeader, renderApplyScriptVariables, type ApplyMode } from "./apply/script";
import { assertNoTerraformTemplate, bundleText, nodeBundle, type NodeSecrets } from "./bundle";
import { TerraformData } from "../state/terraform-data";
import { rolloutOrder, type ClusterNode } from "./node";
import { BUNDLE_UPLOAD_DIR } from "./paths";
import { sshConnection } from "./ssh";

export interface NodeRolloutProps {
  readonly env: Environment;
  readonly nodes: readonly ClusterNode[];
  /** Returns a node's certificates, keys and tokens. */
  readonly secrets: (node: ClusterNode) => NodeSecrets;
  /** Private SSH key for all nodes. @default the operator's SSH agent */
  readonly sshPrivateKey?: string;
  /** Resources that must exist before configuration files are uploaded to any node. @default none */
  readonly dependsOn?: ITerraformDependable[];
}

/** The script, settings, bundle and SSH connection that all rollout steps of one node share. */
interface Delivery {
  readonly node: ClusterNode;
  readonly script: TerraformLocal;
  readonly settings: TerraformLocal;
  readonly bundle: TerraformLocal;
  readonly connection: (scriptPath: string) => SSHProvisionerConnection;
}

/**
 * Rolls out the node bundles in two phases. First, all servers that are down start at once: that cannot break quorum,
 * and three servers that waited for each other would never elect a leader. Then the running servers apply the change
 * one at a time, and the cluster must be healthy before and after each.
 *
 * Adoption adds a `prepare` step before the start, and a one-time `settle` restart after it.
 *
 * A step runs again when its bundle, settings or script change. The state stores their hashes, never their content.
 */
export class NodeRollout extends Construct {
  /**
   * Completes when the rollout has left a stable cluster with three voters and a leader. Everything that calls Nomad
   * depends on it.
   */
  readonly quorum: ITerraformDependable;

  constructor(scope: Construct, id: string, props: NodeRolloutProps) {
    super(scope, id);
    assertNoTerraformTemplate("the apply script", APPLY_SCRIPT_BODY);
    const script = new TerraformLocal(this, "script", APPLY_SCRIPT_BODY);
    const deliveries = props.nodes.map((node) => this.createDelivery(node, script, props));

    const inOrder = rolloutOrder(props.nodes).map(({ name }) => deliveries.find((d) => d.node.name === name)!);
    const adopts = props.env.nomad.adopt !== undefined;

    let before = props.dependsOn ?? [];
    if (adopts) before = deliveries.map((delivery) => this.addStep("prepare", delivery, before));
    before = deliveries.map((delivery) => this.addStep("start", delivery, before));
    // Adopting an existing cluster raises the Nomad servers' heartbeat timeouts to one hour, and a restart restores the
    // normal values. Restart the app nodes first, so that the leader still has the long timeouts and does not mark
    // their Nomad clients down.
    for (const delivery of adopts ? inOrder.filter(({ node }) => node.role === "app") : [])
      before = [this.addStep("settle", delivery, before)];
    for (const delivery of inOrder) before = [this.addStep("turn", delivery, before)];
    this.quorum = before[0];
  }

  private createDelivery(
    node: ClusterNode,
    script: TerraformLocal,
    { env, nodes, secrets, sshPrivateKey }: NodeRolloutProps,
  ): Delivery {
    const settings = renderApplyScriptVariables(env, node, nodes);
    assertNoTerraformTemplate(`the settings of ${node.name}`, settings);
    return {
      node,
      script,
      settings: new TerraformLocal(this, `settings-${node.name}`, settings),
      bundle: new TerraformLocal(this, `bundle-${node.name}`, bundleText(nodeBundle(env, node, nodes, secrets(node)))),
      connection: (scriptPath) =>
        sshConnection(node, { scriptPath, ...(sshPrivateKey === undefined ? {} : { privateKey: sshPrivateKey }) }),
    };
  }

  private addStep(
    step: ApplyMode | "settle",
    { node, script, settings, bundle, connection }: Delivery,
    dependsOn: ITerraformDependable[],
  ): TerraformData {
    const inFolder = connection(`./${BUNDLE_UPLOAD_DIR}/apply-%RAND%.sh`);
    // This script creates the bundle's upload directory (BUNDLE_UPLOAD_DIR), so it must itself be uploaded elsewhere. Its path
    // starts with "./", because the shell would look up a bare name on the PATH.
    const folder: RemoteExecProvisioner = {
      type: "remote-exec",
      inline: [`#!/bin/sh\numask 077; rm -rf ${BUNDLE_UPLOAD_DIR}; mkdir ${BUNDLE_UPLOAD_DIR}`],
      connection: connection(`./${BUNDLE_UPLOAD_DIR}-folder-%RAND%.sh`),
    };
    const delivery: FileProvisioner = {
      type: "file",
      content: bundle.asString,
      destination: `${BUNDLE_UPLOAD_DIR}/bundle`,
      connection: inFolder,
    };
    const apply: RemoteExecProvisioner = {
      type: "remote-exec",
      inline: [renderApplyScriptHeader(step === "settle" ? "turn" : step), settings.asString, script.asString],
      connection: inFolder,
    };

    return new TerraformData(this, `${step}-${node.name}`, {
      triggersReplace:
        step === "settle"
          ? undefined
          : {
              // Mark the bundle's hash as non-sensitive, so that the plan shows a change. The hash reveals nothing
              // about the random keys in the bundle.
              bundle: Fn.nonsensitive(Fn.sha256(bundle.asString)),
              settings: Fn.sha256(settings.asString),
              script: Fn.sha256(script.asString),
              // Upload the node's configuration again when its SSH host key changes: a replacement machine may have the
              // old machine's name and address, but has its own host key.
              hostKey: Fn.sha256(node.ssh.hostKey),
            },
      provisioners: [folder, delivery, apply],
      dependsOn,
    });
  }
}
