/**
 * Rotates the keys that all nodes share: the CA and the gossip key. This takes three deploys of the foundation stack,
 * so that a node only ever uses a key that all other nodes already accept. Progress is saved in the rotation file, so
 * the same command resumes after a crash, or after another operator's deploy.
 */
import { ProblemError } from "../../../contracts/problem";
import {
  planNextRotationStep,
  CLUSTER_WIDE_KEY_NAMES,
  currentRotationStep,
  type Rotation,
  type ClusterWideKeyName,
  type KeyRotationStep,
} from "../../../contracts/rotation";
import type { ProcedureStepSequence } from "../../procedure/step";
import type { TerraformDeployOperations, StackId } from "../../systems/terraform/terraform";

export interface KeyRotationStateFile {
  readonly path: string;
  read(): Rotation;
  write(rotation: Rotation): void;
  /**
   * This machine's record of the foundation configuration that the rotation last set out to deploy. It tells a resumed
   * rotation whether anything was edited in between.
   */
  readonly checked: {
    readonly path: string;
    read(): string | undefined;
    write(digest: string | undefined): void;
  };
}

/** Changes the rotation file through `write`, synthesizes the stacks, and records foundation's new configuration. */
export async function synthesizeRotationStep(
  deployer: Pick<TerraformDeployOperations, "synthesize" | "configurationDigest">,
  { checked }: KeyRotationStateFile,
  write: () => void,
): Promise<void> {
  checked.write(undefined);
  write();
  await deployer.synthesize();
  checked.write(deployer.configurationDigest("foundation"));
}

interface SharedKeyRotationOptions {
  readonly deployer: TerraformDeployOperations;
  readonly file: KeyRotationStateFile;
  readonly say: (line: string) => void;
  /**
   * Whether to only write the next step to the rotation file, without deploying it, so that the change can go through a
   * pull request.
   * @default false
   */
  readonly writeOnly?: boolean;
  /** Called after each deploy, because the CA may have changed. @default no-op */
  readonly deployed?: () => Promise<void>;
}

const STEP_DESCRIPTIONS: Readonly<Record<KeyRotationStep, string>> = {
  accept: "every node accepts both the current and the new one",
  use: "every node uses the new one and still accepts the old one",
  retire: "the old one is removed",
};

/**
 * Returns the steps that rotate the shared keys, or that resume their rotation.
 * @param keys the keys to rotate together
 * @throws Error if foundation has undeployed changes, or another rotation is in progress
 */
export async function planCaOrGossipKeyRotation(
  keys: readonly ClusterWideKeyName[],
  { deployer, file, say, writeOnly = false, deployed = async () => undefined }: SharedKeyRotationOptions,
): Promise<ProcedureStepSequence> {
  const isRotating = (key: ClusterWideKeyName): boolean => currentRotationStep(file.read()[key]) !== undefined;
  const inProgress = CLUSTER_WIDE_KEY_NAMES.filter(isRotating);
  const others = inProgress.filter((key) => !keys.includes(key));
  if (others.length > 0)
    throw new Error(
      `a rotation of ${others.map(formatCaOrGossipKeyCliName).join(" and ")} is in progress (${file.path}), ` +
        `so nothing was done; finish it first: gvfx rotate ${inProgress.map(formatCaOrGossipKeyCliName).join(" ")}`,
    );

  const rotating = inProgress.length > 0 ? inProgress : keys;
  if (writeOnly)
    return [{ title: "write the next step", uninterruptible: true, run: async () => writeNextStep(rotating) }];
  await deployer.synthesize();
  if (inProgress.length === 0) {
    await requireNoUndeployedChanges(deployer, "foundation");
    return planDeploys(rotating);
  }
  if (file.checked.read() !== deployer.configurationDigest("foundation") && (await deployer.hasChanges("foundation")))
    throw new ProblemError(
      "rotation-unchecked",
      {},
      `foundation has changes that are not deployed, and its configuration is not one that this machine's rotation checked. ` +
        `Resuming could deploy an edit without review, so nothing was done.\n` +
        `Fix: ${deployer.gvfx} deploy foundation, which shows the plan and completes the current step; then repeat this command`,
    );
  say(
    `resuming ${inProgress.map((key) => `${formatCaOrGossipKeyCliName(key)} (${currentRotationStep(file.read()[key])})`).join(", ")}`,
  );
  // When resuming, deploy the last recorded rotation step again, because its deploy may not have finished.
  return [{ title: "repeat the last deploy", uninterruptible: true, run: deploy }, ...planDeploys(rotating)];

  /**
   * Returns the step for the rotation's next deploy. The CA and the gossip key may be at different stages, so the
   * rotation file is reread after each deploy to find the keys that need another deploy.
   */
  function planDeploys(remaining: readonly ClusterWideKeyName[]): ProcedureStepSequence {
    if (remaining.length === 0) return [{ title: "verify foundation", uninterruptible: true, run: verify }];
    const run = async (): Promise<void> => {
      await synthesizeRotationStep(deployer, file, () => writeNextStep(remaining));
      await deploy();
    };
    return [{ title: "deploy the next step", run }, () => planDeploys(remaining.filter(isRotating))];
  }

  async function deploy(): Promise<void> {
    await deployer.apply("foundation");
    await deployed();
  }

  async function verify(): Promise<void> {
    if (await deployer.hasChanges("foundation"))
      throw new Error(
        `the rotation is done, but another deploy would still change foundation; review the changes: ${deployer.gvfx} diff foundation`,
      );
  }

  function writeNextStep(which: readonly ClusterWideKeyName[]): void {
    const before = file.read();
    const next = which.map((key) => ({ key, ...planNextRotationStep(before[key]) }));
    file.write({ ...before, ...Object.fromEntries(next.map(({ key, generations }) => [key, generations])) });
    for (const { key, step, generations } of next)
      say(
        `${formatCaOrGossipKeyCliName(key)}, ${step}: ${STEP_DESCRIPTIONS[step]} (generation ${generations.used} is ` +
          `used${generations.accepted.length > 1 ? `, ${generations.accepted.join(" and ")} are accepted` : ""})`,
      );
  }
}

/**
 * Checks that a stack has no undeployed changes, which a rotation would deploy without review.
 * @throws Error if it has any
 */
export async function requireNoUndeployedChanges(
  deployer: Pick<TerraformDeployOperations, "hasChanges" | "gvfx">,
  stack: StackId,
): Promise<void> {
  if (await deployer.hasChanges(stack))
    throw new Error(
      `${stack} has changes that are not deployed. ` +
        `The rotation would deploy them too, so nothing was done. ` +
        `Review and deploy them first: ${deployer.gvfx} diff ${stack}; ${deployer.gvfx} deploy ${stack}. ` +
        `If a rotation was interrupted in its last deploy, these changes complete it: deploy them, and do not repeat the rotation`,
    );
}

/** Returns a shared key's name on the command line. */
export function formatCaOrGossipKeyCliName(key: ClusterWideKeyName): string {
  return key === "gossipKey" ? "gossip-key" : "ca";
}
