/** Gives a restore access to the nodes, the backup key, the pinned images and Nomad from the operator's machine. */
import { existsSync } from "node:fs";
import { imageReference, type ImageLock, type ImageRole } from "../../../contracts/images";
import { buildSecretCatalog } from "../../../contracts/secrets";
import { listAppDataWriterJobs } from "../../../contracts/services";
import type { Environment } from "../../../environments/schema";
import type { Connection } from "../../systems/connection";
import { readSecretValue } from "../../systems/secrets";
import type { SshTarget } from "../../systems/ssh";
import { omitCredentialVariables } from "../../systems/credentials";
import type { ProcessEnvVariables } from "../../command/io";
import { readImageLock } from "../../../environments/files";
import { imageLockPath } from "../../systems/image-lock";
import { gvfxInvocation } from "../../command/invocation";
import type { TradingHaltState } from "../../trading/state";
import { haltTradingAfterRestore, storeTradingHaltInConsul } from "./swap/halt";
import { NomadRestoreJobClient, type RestoreJobClient } from "./swap/jobs";
import type { ResticRepository } from "./node/repository";
import type { BackupRepositoryLocation } from "./types";
import { suggestSandboxStart } from "../../../environments/sandbox";

/** Images that a restore runs. */
const RESTORE_IMAGE_ROLES = ["restic", "postgres", "minio", "minioClient"] as const satisfies readonly ImageRole[];

export interface RestoreClients {
  readonly images: ImageLock;
  /** References of the images that a restore runs. */
  readonly references: readonly string[];
  machine(node: string): SshTarget;
  /**
   * Returns the location and credentials of a backup repository.
   * @throws Error that names a missing secret and where to store it
   */
  repository(from: BackupRepositoryLocation): Promise<ResticRepository>;
  objectstore(): Promise<{ readonly rootUser: string; readonly rootPassword: string }>;
  /** Returns a client that stops and starts the Nomad jobs. @throws Error if there is no Nomad token */
  jobs(): RestoreJobClient;
  /** Stores a trading halt in Consul. @returns a warning if it could not be stored */
  recordHalt(now: Date): Promise<string | undefined>;
  /** Halts trading through both the kill switch and the gateways, without using the app's API. */
  haltTrading(now: Date): Promise<TradingHaltState>;
  /** Environment variables for the ssh process, with all credentials removed. */
  readonly sshVariables: ProcessEnvVariables;
}

export function createRestoreClients(connection: Connection): RestoreClients {
  const { env } = connection;
  const images = loadPinnedImages(env);
  const secret = (field: string): Promise<string> => readSecretValue(connection, field);
  return {
    images,
    references: RESTORE_IMAGE_ROLES.map((role) => imageReference(env.images[role], images[role])),
    machine: (node) => connection.machine(node),
    async repository(from) {
      const image = imageReference(env.images.restic, images.restic);
      const key = await secret("BACKUP_KEY");
      if (from.kind === "local")
        return {
          image,
          key,
          place: { kind: "local", volumesRoot: env.nodes.find(({ name }) => name === from.node)!.volumesRoot },
        };
      const { s3 } = env.dataPlane.backup;
      if (!s3)
        throw new Error(
          `"${env.name}" keeps no off-site copy of its backups (dataPlane.backup.s3 is not set), so there is none to restore from; use --from local`,
        );
      return {
        image,
        key,
        place: {
          kind: "s3",
          repository: s3.repository,
          region: s3.region,
          accessKeyId: await secret("BACKUP_S3_KEY_ID"),
          secretAccessKey: await secret("BACKUP_S3_SECRET_KEY"),
        },
      };
    },
    objectstore: async () => ({
      rootUser: await secret("MINIO_ROOT_USER"),
      rootPassword: await secret("MINIO_ROOT_PASSWORD"),
    }),
    jobs: () =>
      new NomadRestoreJobClient(connection.nomad("operator"), gvfxInvocation(env.name), listAppDataWriterJobs(env)),
    recordHalt: (now) => storeTradingHaltInConsul(connection, now),
    haltTrading: (now) => haltTradingAfterRestore(connection, now),
    sshVariables: Object.fromEntries(
      Object.entries(omitCredentialVariables(connection.variables)).filter(
        ([name]) => !buildSecretCatalog(env).some(({ field }) => field === name),
      ),
    ),
  };
}

/** Reads the environment's image lock file. @throws Error that names every required image without a digest */
function loadPinnedImages({ images, name }: Environment): ImageLock {
  const file = imageLockPath({ images });
  if (images.lockFile !== undefined && !existsSync(file))
    throw new Error(
      `${file} is missing, so the Postgres, object store and restic images of "${name}" are unknown, and a restore needs them. Fix: restore the file from git${suggestSandboxStart()}`,
    );
  const lock = readImageLock(file);
  const unpinned = RESTORE_IMAGE_ROLES.filter((role) => lock[role].digest === null);
  if (unpinned.length > 0)
    throw new Error(
      `${file} has no digest of ${unpinned.join(", ")}, so the images that must read the backups are unknown; ` +
        `add the digests of the images that made the backups (see the file's git history)`,
    );
  return lock;
}
