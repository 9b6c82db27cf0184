/** An example of a second cluster on the tailnet. Run `gvfx init --name staging`, or override its values here. */
import { staging as example } from "./example";
import type { EnvironmentInput } from "./schema";

export const staging: EnvironmentInput = {
  ...example,
  nomad: {
    ...example.nomad,
    rotationFile: "environments/staging.rotation.json",
    caFile: "environments/staging.ca.pem",
  },
};
