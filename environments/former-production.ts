/**
 * The earlier content of production.ts, with Vault. Environment files of existing deployments spread it, so its
 * structure must not change.
 */
import { production as example, type InputWithVault } from "./example";

export const production: InputWithVault = {
  ...example,
  nomad: {
    ...example.nomad,
    rotationFile: "environments/production.rotation.json",
    authorityFile: "environments/production.ca.pem",
  },
};
