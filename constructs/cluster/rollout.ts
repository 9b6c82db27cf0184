/** Brings every node to its bundle, without ever taking the cluster's quorum. */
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
import { APPLY_BODY, applyHead, applySettings, type ApplyMode } from "./apply/script";
import { assertPlain, bundleText, nodeBundle, type NodeSecrets } from "./bundle";
import { TerraformData } from "../state/terraform-data";
import { rolloutOrder, type ClusterNode } from "./node";
import { STAGING } from "./paths";
import { sshConnection } from "./ssh";

export interface NodeRolloutProps {
  readonly env: Environment;
  readonly nodes: readonly ClusterNode[];
  /** Certificates, keys and tokens of a node. */
  readonly secrets: (node: ClusterNode) => NodeSecrets;
  /** Private key that logs in to every node. @default the operator's SSH agent */
  readonly sshPrivateKey?: string;
  /** Machine ids by node. A node with a new id gets its bundle again. @default none: a new machine is recognized by its host key */
  readonly machineIds?: Readonly<Record<string, string>>;
  /** What a node needs before it can take its bundle. @default none */
  readonly dependsOn?: ITerraformDependable[];
}

/** What is the same for both steps of a node. */
interface Delivery {
  readonly node: ClusterNode;
  readonly script: TerraformLocal;
  readonly settings: TerraformLocal;
  readonly bundle: TerraformLocal;
  readonly connection: (scriptPath: string) => SSHProvisionerConnection;
  readonly machineId?: string;
}

/**
 * Two steps per node. First, all servers that are down start at once. That cannot
 * cost a quorum, and three servers that wait for each other never elect a leader.
 * Then the running servers take the change one after the other. The cluster must
 * be healthy before and after each.
 *
 * Adoption adds `prepare` before the start, and `settle`, a turn that runs only once, after it.
 *
 * A step runs again when its delivery changes. The state holds a hash of the
 * delivery, never its content.
 */
export class NodeRollout extends Construct {
  /** The rollout is done: three voters, a leader, stable. Everything that calls Nomad depends on it. */
  readonly quorum: ITerraformDependable;

  constructor(scope: Construct, id: string, props: NodeRolloutProps) {
    super(scope, id);
    assertPlain("the apply script", APPLY_BODY);
    const script = new TerraformLocal(this, "script", APPLY_BODY);
    const deliveries = props.nodes.map((node) => this.delivery(node, script, props));

    const inOrder = rolloutOrder(props.nodes).map(({ name }) => deliveries.find((d) => d.node.name === name)!);
    const adopts = props.env.nomad.adopt !== undefined;

    let before = props.dependsOn ?? [];
    if (adopts) before = deliveries.map((delivery) => this.step("prepare", delivery, before));
    before = deliveries.map((delivery) => this.step("start", delivery, before));
    // The app nodes leave the switch's long heartbeats first: their restart is then covered by a leader that still has them.
    for (const delivery of adopts ? inOrder.filter(({ node }) => node.role === "app") : [])
      before = [this.step("settle", delivery, before)];
    for (const delivery of inOrder) before = [this.step("turn", delivery, before)];
    this.quorum = before[0];
  }

  private delivery(
    node: ClusterNode,
    script: TerraformLocal,
    { env, nodes, secrets, sshPrivateKey, machineIds }: NodeRolloutProps,
  ): Delivery {
    const settings = applySettings(env, node, nodes);
    assertPlain(`the settings of ${node.name}`, settings);
    return {
      node,
      machineId: machineIds?.[node.name],
      script,
      settings: new TerraformLocal(this, `settings-${node.name}`, settings),
      bundle: new TerraformLocal(this, `bundle-${node.name}`, bundleText(nodeBundle(env, node, nodes, secrets(node)))),
      connection: (scriptPath) =>
        sshConnection(node, { scriptPath, ...(sshPrivateKey === undefined ? {} : { privateKey: sshPrivateKey }) }),
    };
  }

  private step(
    step: ApplyMode | "settle",
    { node, script, settings, bundle, connection, machineId }: Delivery,
    dependsOn: ITerraformDependable[],
  ): TerraformData {
    const inFolder = connection(`./${STAGING}/apply-%RAND%.sh`);
    // This script makes the folder, so it cannot lie in it. Its path begins with "./": a bare name would be looked up on the PATH.
    const folder: RemoteExecProvisioner = {
      type: "remote-exec",
      inline: [`#!/bin/sh\numask 077; rm -rf ${STAGING}; mkdir ${STAGING}`],
      connection: connection(`./${STAGING}-folder-%RAND%.sh`),
    };
    const delivery: FileProvisioner = {
      type: "file",
      content: bundle.asString,
      destination: `${STAGING}/bundle`,
      connection: inFolder,
    };
    const apply: RemoteExecProvisioner = {
      type: "remote-exec",
      inline: [applyHead(step === "settle" ? "turn" : step), settings.asString, script.asString],
      connection: inFolder,
    };

    return new TerraformData(this, `${step}-${node.name}`, {
      triggersReplace:
        step === "settle"
          ? undefined
          : {
              // A hash of random keys reveals nothing of them, and a plan has to show that the bundle changed.
              bundle: Fn.nonsensitive(Fn.sha256(bundle.asString)),
              settings: Fn.sha256(settings.asString),
              script: Fn.sha256(script.asString),
              // A replacement may keep the name and address of a lost machine, but it has its own host key.
              hostKey: Fn.sha256(node.ssh.hostKey),
              ...(machineId ? { machine: machineId } : {}),
            },
      provisioners: [folder, delivery, apply],
      dependsOn,
    });
  }
}
