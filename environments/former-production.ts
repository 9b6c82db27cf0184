/** What production.ts was before it became the example without Vault. Files that import it by the package's name get this. */
import { production as example } from "./example";
import type { EnvironmentInput } from "./schema";

export const production: EnvironmentInput = {
  ...example,
  nomad: {
    ...example.nomad,
    rotationFile: "environments/production.rotation.json",
    authorityFile: "environments/production.ca.pem",
  },
};
