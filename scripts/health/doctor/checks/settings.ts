import type { Environment } from "../../../../environments/schema";
import { listEnvironmentWarnings } from "../../../../environments/warnings";
import { passWithWarning, type DoctorCheck } from "../check";

/** Returns one check for each warning about the environment's settings. */
export function createSettingWarningChecks(env: Environment): DoctorCheck[] {
  return listEnvironmentWarnings(env).map(({ what, fix }, index) => ({
    id: `app.setting-${index + 1}`,
    target: "app",
    title: "the app's settings",
    needs: [],
    run: async () => passWithWarning(what, fix),
  }));
}
