/**
 * The production example of earlier releases, which uses Vault. Environment files of existing deployments extend it
 * with an object spread, so its structure must not change.
 */
import { production as example, type InputWithVault } from "./example";

const { caFile: _renamed, ...nomad } = example.nomad;

export const production: InputWithVault = {
  ...example,
  nomad: {
    ...nomad,
    rotationFile: "environments/production.rotation.json",
    authorityFile: "environments/production.ca.pem",
  },
};
