/** Prints an admin key for the instance that INSTANCE_NAME and INSTANCE_SECRET name. */
import { readSettings } from "../settings";
import { generateAdminKey } from "./admin-key";

try {
  const { instanceName, instanceSecret } = readSettings(process.env);
  console.log(generateAdminKey(instanceName, instanceSecret));
} catch (error) {
  console.error(error instanceof Error ? error.message : String(error));
  process.exit(1);
}
