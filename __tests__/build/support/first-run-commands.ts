/**
 * Runs the parts of the checklist's first deploy that write files, in the working directory, against doubles.
 * first-run.programs.test.ts starts it in a clone.
 */
import { join } from "node:path";
import { Command } from "commander";
import { loadEnvironment } from "../../../environments/load";
import { pinMissingImages } from "../../../scripts/deploy/first-deploy/pin-images";
import { imagesCommand } from "../../../scripts/deploy/images/command";
import { initCommand } from "../../../scripts/deploy/init/command";
import { writeCaFile } from "../../../scripts/keys/rotation/files";
import type { Terraform } from "../../../scripts/systems/terraform/terraform";
import { existingMachines, sourcesFor, TOKEN, write } from "../../deploy/init/support/machines";
import { withRealMachines } from "../../environments/support/real-machines";
import { fillInBucket, findStep } from "../docs/support/checklist-page";

const ANSWERS =
  "--nodes one,two --witness three --legacy laptop --ssh-user deploy --registry ghcr.io/gold --accept-host-keys --adopt-nomad";
const DIGEST = `sha256:${"a".repeat(64)}`;
const home = join(process.cwd(), "../home");
const registry = () => ({
  digest: async () => DIGEST,
  platforms: async () => new Map([["linux/amd64", DIGEST]]),
  imageLabels: async () => ({}),
});
/** Reports each image as pushed with that digest. */
const engine = {
  call: async (args: readonly string[]) => ({
    status: 0,
    stderr: "",
    output: JSON.stringify([args.at(-1)!.replace(/:\w+$/, `@${DIGEST}`)]),
  }),
};

async function main(): Promise<void> {
  write(join(home, "tv-goldviewfx/scripts/daemonize-backend.sh"), "");
  const variables = { CONSUL_HTTP_TOKEN: TOKEN, USER: "trader" };
  const gvfx = new Command()
    .addCommand(initCommand({ ...sourcesFor(existingMachines(), home, []), variables }))
    .addCommand(
      imagesCommand(loadEnvironment, { engine, registry, build: async () => {}, tagOf: () => "1a".repeat(20) }),
    );
  const init = fillInBucket(findStep("init").commands[0], "https://s3.gold.test/backups/production");
  const [build, push] = findStep("images build").commands;
  for (const line of [`${init} ${ANSWERS}`, build, push])
    await gvfx.parseAsync(line.replace("npm run gvfx -- ", "").split(" "), { from: "user" });

  const terraform = { outputs: async () => ({ "nomad-ca": withRealMachines("-----BEGIN") }) } as unknown as Terraform;
  await pinMissingImages(loadEnvironment(), registry);
  await writeCaFile(loadEnvironment(), terraform);
}

void main();
