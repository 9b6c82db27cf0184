/** Returns an environment variable that the job must set. */
export function requireEnvVariable(name: string): string {
  const value = process.env[name];
  if (value) return value;
  throw new Error(
    `${name} is not set. The job sets it from the secret store or from Nomad. Fix: check the job's templates and contracts/secrets.ts`,
  );
}
