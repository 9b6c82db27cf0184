/** What production.ts was before it became the example without Vault. Files that import it by the package's name get this. */
import { production as example, type InputWithVault } from "./example";

export const production: InputWithVault = {
  ...example,
  nomad: {
    ...example.nomad,
    rotationFile: "environments/production.rotation.json",
    authorityFile: "environments/production.ca.pem",
  },
};
