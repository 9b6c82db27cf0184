/**
 * Replaces the secret that the ACLs were turned on with, Nomad's management token. Nomad takes another one while a file
 * on its leader says so (`acl-bootstrap-reset`); what Terraform asks Nomad with is known before it is planned with.
 */
import type { Rotation } from "../../../contracts/rotation";
import type { Steps } from "../../procedure/step";
import type { Deployer } from "../../systems/terraform/terraform";
import { requireDeployed, type RotationFile } from "./shared-keys";

/** The cluster, as far as a new management token is given to it. */
export interface ManagementWorld {
  /** Whether Nomad takes the token for one of management. */
  manages(token: string): Promise<boolean>;
  /** What `nomad acl bootstrap` names in its error. */
  resetIndex(): Promise<number>;
  /** Lets Nomad's leader take another secret, until `close`. @param token of management, to move the leadership to a node that can be logged in to */
  open(index: number, token: string): Promise<void>;
  close(): Promise<void>;
  /** Removes every token of management that an ACL bootstrap made, but for this one. @returns how many */
  removeOthers(token: string): Promise<number>;
}

export interface ManagementOptions {
  readonly deployer: Deployer;
  readonly file: RotationFile;
  readonly world: ManagementWorld;
  readonly say: (line: string) => void;
}

const OUTPUT = "management-token";

/** @throws Error when foundation is not deployed */
export async function planManagementToken({ deployer, file, world, say }: ManagementOptions): Promise<Steps> {
  await deployer.synthesize();
  const before = (await deployer.outputs("foundation"))[OUTPUT];
  if (before === undefined)
    throw new Error(
      `foundation has no management token, so nothing was done. Deploy it first: ${deployer.gvfx} deploy foundation`,
    );

  return [
    { title: "write the next generation", uninterruptible: true, run: writeGeneration },
    { title: "bootstrap the ACLs with the new token", run: bootstrap },
    { title: "deploy, and revoke the old token", run: revokeOld },
  ];

  async function writeGeneration(): Promise<void> {
    if (await wasInterrupted(deployer)) return say(`resuming with generation ${file.read().managementToken}`);
    await requireDeployed(deployer, "foundation");
    const rotation: Rotation = file.read();
    file.write({ ...rotation, managementToken: rotation.managementToken + 1 });
    await deployer.synthesize();
  }

  async function bootstrap(): Promise<void> {
    if (!(await world.manages(before))) return;
    // A killed run may have left the reset file, with which the query for the index would bootstrap the ACLs.
    await world.close();
    await world.open(await world.resetIndex(), before);
    try {
      // On its own: while the new secret is unknown, a plan of all the rest would ask Nomad without a token.
      await deployer.apply("foundation", {
        targets: [...currentSecret(deployer), ...deployer.addresses("foundation", /\/acl\/bootstrap$/)],
      });
    } finally {
      await world.close();
    }
    say("Nomad accepts the new management token");
  }

  async function revokeOld(): Promise<void> {
    await deployer.apply("foundation");
    const after = (await deployer.outputs("foundation"))[OUTPUT];
    const removed = await world.removeOthers(after);
    if (after !== before && (await world.manages(before)))
      throw new Error(
        "the new management token works, but so does the old one, which the platform did not create: delete it manually (nomad acl token list; nomad acl token delete <accessor>)",
      );
    say(
      `${removed} old management token${removed === 1 ? "" : "s"} removed; ` +
        `the new one is the NOMAD_TOKEN for deploying cutover ` +
        `(in HCP Terraform, a workspace variable): ${deployer.commandIn("foundation")} output -raw ${OUTPUT}`,
    );
  }
}

function currentSecret(deployer: Deployer): readonly string[] {
  return deployer.addresses("foundation", /\/acl\/secret(-\d+)?$/);
}

/** Whether an earlier run has written the next generation, and not come to its end. */
async function wasInterrupted(deployer: Deployer): Promise<boolean> {
  const deployed = (await deployer.deployed("foundation")).filter((address) =>
    /^random_bytes\.acl_secret/.test(address),
  );
  return deployed.length !== 1 || !currentSecret(deployer).includes(deployed[0]);
}
