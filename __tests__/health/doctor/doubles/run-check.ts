/** Runs one check by its id. */
import type { Environment } from "../../../../environments/schema";
import { createDoctorContext, type DoctorContextOptions } from "../../../../scripts/health/doctor/context";
import type { Credentials } from "../../../../scripts/systems/credentials";
import type { Outcome } from "../../../../scripts/command/outcome";
import { allChecks } from "../../../../scripts/health/doctor/command";

export async function runCheck(
  env: Environment,
  id: string,
  credentials: Credentials = {},
  options: Partial<DoctorContextOptions> = {},
): Promise<Outcome> {
  const check = allChecks(env, { forDeploy: true }).find((c) => c.id === id);
  if (!check) throw new Error(`there is no check ${id}`);
  return check.run(createDoctorContext(env, credentials, { signal: new AbortController().signal, ...options }));
}
