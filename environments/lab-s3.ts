/** The lab with an off-site copy of its backups. The end-to-end tests start the S3 server, which outlives the lab. */
import { labWithoutTailnet as lab } from "./lab";
import type { EnvironmentInput } from "./schema";

/** On the lab's network, where no machine has this address. */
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

/** The same after its first boot: as in production, an empty volume is refused. */
export const labRebuilt: EnvironmentInput = {
  ...labWithS3,
  dataPlane: { ...labWithS3.dataPlane, initializeEmptyVolumes: false },
};

/** The same with both app nodes lost: Nomad answers on the witness. */
export const labWitnessLeft: EnvironmentInput = {
  ...labRebuilt,
  nomad: { ...labRebuilt.nomad, address: "https://127.0.0.1:14647" },
};
