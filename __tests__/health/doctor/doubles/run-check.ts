/** Runs one check by its id. */
import type { Environment } from "../../../../environments/schema";
import { createDoctorContext, type DoctorContextOptions } from "../../../../scripts/health/doctor/context";
import type { OperatorCredentials } from "../../../../scripts/systems/credentials";
import type { CheckOutcome } from "../../../../scripts/command/outcome";
import { listDoctorChecks } from "../../../../scripts/health/doctor/command";

export async function runCheck(
  env: Environment,
  id: string,
  credentials: OperatorCredentials = {},
  options: Partial<DoctorContextOptions> = {},
): Promise<CheckOutcome> {
  const check = listDoctorChecks(env, { forDeploy: true }).find((c) => c.id === id);
  if (!check) throw new Error(`there is no check ${id}`);
  return check.run(createDoctorContext(env, credentials, { signal: new AbortController().signal, ...options }));
}
