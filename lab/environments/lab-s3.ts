/** The lab with an off-site copy of its backups. The end-to-end tests start the S3 server, which outlives the lab. */
import { labWithoutTailnet as lab } from "./lab";
import type { EnvironmentInput } from "../../environments/schema";

/** The lab's S3 server. Its address is on the lab's network, and no lab machine uses it. */
export const LAB_S3 = { address: "100.127.0.91", port: 9000, bucket: "gvfx-backups" } as const;

export const labWithS3: EnvironmentInput = {
  ...lab,
  dataPlane: {
    ...lab.dataPlane,
    backup: {
      ...lab.dataPlane.backup,
      s3: { repository: `s3:http://${LAB_S3.address}:${LAB_S3.port}/${LAB_S3.bucket}`, region: "us-east-1" },
    },
  },
};

/** The lab with S3 backups, for deploys after the first. As in production, jobs refuse to start on an empty volume. */
export const labRebuilt: EnvironmentInput = {
  ...labWithS3,
  dataPlane: { ...labWithS3.dataPlane, initializeEmptyVolumes: false },
};

/** The lab with S3 backups, after losing both app nodes. Nomad is reached through its remaining server, the witness. */
export const labWitnessLeft: EnvironmentInput = {
  ...labRebuilt,
  nomad: { ...labRebuilt.nomad, address: "https://127.0.0.1:14647" },
};
