/** Runs the commands of the off-site guide and runbook, from their text, against a real MinIO. */
import { readFileSync } from "node:fs";
import type { S3AccessKey } from "../../../../scripts/health/doctor/checks/backup-bucket-probe";
import type { MinioServer } from "./minio-server";

const GUIDE = "docs/guides/backup.md";

/** Returns the shell blocks below a heading. */
export function readCommands(page: string, heading: string): string {
  const sections = readFileSync(page, "utf8").split(/^#+ /m);
  const section = sections.find((text) => text.split(/\r?\n/)[0] === heading) ?? "";
  const blocks = [...section.matchAll(/```sh\r?\n([^]*?)```/g)].map(([, block]) => block.replaceAll("\r", ""));
  if (blocks.length === 0) throw new Error(`${page} has no commands below "${heading}"`);
  return blocks.join("");
}

/** Runs a script in the server's temporary folder, after the guide's login. */
export function runAsAdministrator(minio: MinioServer, script: string): Promise<string> {
  const logIn = readCommands(GUIDE, "Log in").replace(/https:\S+/, minio.url);
  return minio.runScript(`cd; {\n${logIn}} >/dev/null <<EOF\n$MINIO_ROOT_USER\n$MINIO_ROOT_PASSWORD\nEOF\n${script}`);
}

/**
 * Creates a bucket and returns the nodes' key.
 * @param edit plants a defect in the guide's commands
 */
export async function followOffSiteGuide(
  minio: MinioServer,
  bucket: string,
  edit = (commands: string): string => commands,
): Promise<S3AccessKey> {
  const key = { accessKeyId: `${bucket}-nodes`, secretAccessKey: `secret-of-${bucket}` };
  const commands = readCommands(GUIDE, "Create the bucket") + readCommands(GUIDE, "Create the nodes' key");
  await runAsAdministrator(minio, `BUCKET=${bucket}\necho ${key.secretAccessKey} | {\n${edit(commands)}}`);
  return key;
}
