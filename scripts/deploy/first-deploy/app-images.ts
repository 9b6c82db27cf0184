/**
 * Pulls the images of the app and its services onto the nodes before their jobs are deployed. A job's own pull counts towards its healthy
 * deadline, which gigabytes over a home line exceed.
 */
import { randomUUID } from "node:crypto";
import { buildReleaseImagePullJob, listServiceImagesToPull } from "../../../constructs/jobs/prepull";
import { APP_IMAGE_ROLES, imageReference } from "../../../contracts/images";
import { readEnvironmentImageLock } from "../../../environments/files";
import type { Connection } from "../../systems/connection";
import { NomadApi } from "../../systems/nomad/api";
import { pullImages } from "../images/pull";

/** @returns a warning for each node that is down or drained */
export function pullAppImages(
  connection: Connection,
  { report, signal }: { readonly report: (line: string) => void; readonly signal: AbortSignal },
): Promise<string[]> {
  const { env } = connection;
  const lock = readEnvironmentImageLock(env);
  const images = APP_IMAGE_ROLES.map((role) => ({ role, image: imageReference(env.images[role], lock[role]) }));
  const job = buildReleaseImagePullJob(env, randomUUID().slice(0, 8), [
    ...images,
    ...listServiceImagesToPull(env, lock),
  ]);
  let last = "";
  const reportChange = (line: string): void => {
    if (line !== last) report((last = line));
  };
  const nodes = env.nodes.map(({ name }) => name);
  return pullImages(new NomadApi(connection.nomad("operator")), job, { nodes, report: reportChange, signal });
}
