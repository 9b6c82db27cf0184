/** What production.ts was before it became the example without Vault. Deployed files spread it, so its layout must not change. */
import { production as example, type InputWithVault } from "./example";

export const production: InputWithVault = {
  ...example,
  nomad: {
    ...example.nomad,
    rotationFile: "environments/production.rotation.json",
    authorityFile: "environments/production.ca.pem",
  },
};
