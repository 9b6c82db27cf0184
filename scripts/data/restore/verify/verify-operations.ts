/** Runs the restore engine on the target node, loads the objects into a new object store, and marks the result. */
import { imageReference } from "../../../../contracts/images";
import { BACKUP_PATHS } from "../../../../contracts/backup";
import { CONVEX_BUCKETS, JOBS } from "../../../../contracts/services";
import { hostVolume } from "../../../../contracts/volumes";
import { toConvexDatabaseName } from "../../../../constructs/jobs/postgres";
import { findRestoredObjectProblems, hashFiles } from "../../../../runtime/restore/files";
import { extractedBackupPath } from "../../../../runtime/restore/folders";
import { createRecoveryOperations, type RecoveryOperations } from "../../../../runtime/restore/operations";
import { createNodeRestoreHost } from "./containers";
import { buildLoadObjectsIntoMinioScript } from "./objects";
import type { RestoreOperations } from "../operations";
import { buildMarkRestoreVerifiedScript } from "../swap/swap";
import { type SshDependencies, createTargetNodeScriptRunner, requireRestoreCredentials } from "../node/ssh-target";

export function createVerifyOperations(
  dependencies: SshDependencies,
): Pick<RestoreOperations, keyof RecoveryOperations | "loadObjects" | "markVerified"> {
  const { env, images, sources, postgresImage = imageReference(env.images.postgres, images.postgres) } = dependencies;
  const { folder, request } = dependencies.plan;
  const readBack = `${folder}/read-back`;
  const image = (role: "minio" | "minioClient"): string => imageReference(env.images[role], images[role]);
  const runOnTarget = createTargetNodeScriptRunner(dependencies);
  const host = createNodeRestoreHost(runOnTarget, postgresImage);

  return {
    ...createRecoveryOperations(host, request.point, {
      folder,
      environment: env.name,
      convexDatabase: toConvexDatabaseName(env.dataPlane.convexInstance),
    }),
    async loadObjects({ inventory }) {
      const { objectstore } = requireRestoreCredentials(sources);
      await runOnTarget(
        buildLoadObjectsIntoMinioScript({
          serverImage: image("minio"),
          clientImage: image("minioClient"),
          from: extractedBackupPath(folder, BACKUP_PATHS.objects),
          volume: `${folder}/volumes/${hostVolume(JOBS.objectstore)}`,
          readBack,
          // Load all of Convex's buckets, even those for temporary objects: Convex needs them to exist, and older
          // backups contain their objects.
          buckets: Object.values(CONVEX_BUCKETS),
          ...objectstore,
        }),
      );
      return findRestoredObjectProblems(inventory, await hashFiles(host, readBack), "in the object store");
    },
    async markVerified(damage) {
      await runOnTarget(
        buildMarkRestoreVerifiedScript(folder, extractedBackupPath(folder), readBack, {
          ...request,
          damage: request.point.accept && damage,
        }),
      );
    },
  };
}
