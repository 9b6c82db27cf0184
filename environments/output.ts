/**
 * Output folders for the synthesized stacks and their Terraform working directories. Each environment has its own
 * folder.
 */

/**
 * cdktf's default output folder. Other environments' output folders are its siblings, because state paths are relative
 * to a stack's folder.
 */
export const CDKTF_FOLDER = "cdktf.out";

/** The environment that is used when GVFX_ENV is not set. */
export const DEFAULT_ENVIRONMENT = "production";

/** Returns the folder into which the named environment's stacks are synthesized. */
export function outputFolder(environment: string): string {
  return environment === DEFAULT_ENVIRONMENT ? CDKTF_FOLDER : `${CDKTF_FOLDER}.${environment}`;
}
